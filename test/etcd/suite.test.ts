// Goal: the log in etcd meets the guarantees of every log.
// Method: the shared suite against a real etcd server, with short periods.
// @module-tag etcd
import { afterAll, beforeAll } from "vitest";
import { systemRandom as random } from "../../src/platform/crypto/random.ts";
import { GrpcConnection } from "../../src/platform/net/grpc.ts";
import { systemClock as clock } from "../../src/platform/process/clock.ts";
import { systemScheduler as scheduler } from "../../src/platform/process/scheduler.ts";
import { MessageWriter } from "../../src/storage/log/etcd/client/protobuf.ts";
import { GroupKeys } from "../../src/storage/log/etcd/format/keys.ts";
import type { EtcdLog } from "../../src/storage/log/etcd/log.ts";
import { type EtcdRoot, openEtcdRoot } from "../../src/storage/log/etcd/open.ts";
import { logSuite } from "../../src/storage/log/suite.ts";
import { EtcdCluster } from "../support/etcd.ts";

const limits = { storesMin: 1, entryBytesMax: 3_000_000, partBytesMax: 1_000_000 };
const self = { nodeId: "A", peerAddress: "", clientAddress: "" };
let etcd: EtcdCluster;
let root: EtcdRoot;
let round = 0;
const prefix = (): string => `/suite/${round}`;

beforeAll(async () => {
  etcd = await EtcdCluster.start();
});
afterAll(() => etcd.stop());

logSuite(
  "etcd",
  {
    open: async () => {
      const log = await root.openLog(self, null);
      for await (const _ of log.follow(log.first));
      return log;
    },
    kill: async (log) => {
      (log as EtcdLog).abandon();
      // Another process would wait until this one has been silent for long enough.
      const livenessRecords = new GroupKeys(prefix()).livenessRecords;
      const range = new MessageWriter().data(1, livenessRecords.key).data(2, livenessRecords.end);
      await etcd.call("/etcdserverpb.KV/DeleteRange", range);
    },
    reset: async () => {
      await root?.close();
      round++;
      const servers = {
        connect: (url: string) => new GrpcConnection(url),
        endpoints: etcd.endpoints,
      };
      root = openEtcdRoot({ servers, root: prefix(), clock, random, scheduler, limits });
    },
  },
  { keptAfterTruncateMax: 1, entryBytes: 3_000_000, keepsNewest: true },
);
