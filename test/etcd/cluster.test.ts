// Goal: the log in etcd meets the guarantees of every shared log.
// Method: the shared suite against a real etcd cluster of three members.
// @module-tag etcd
import { afterAll, beforeAll } from "vitest";
import { clusterSuite } from "../../src/storage/log/cluster-suite.ts";
import type { EtcdLog } from "../../src/storage/log/etcd/log.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { isolate, newRoot, openTestLog, type TestLog } from "../support/etcd-log.ts";

let etcd: EtcdCluster;
let root = "";
const opened: TestLog[] = [];

beforeAll(async () => {
  etcd = await EtcdCluster.start({ members: 3 });
});
afterAll(() => etcd.stop());

clusterSuite("etcd", {
  open: async (nodeId) => {
    const one = await openTestLog(etcd, nodeId, { root });
    opened.push(one);
    return one.log;
  },
  kill: async (log) => (log as EtcdLog).abandon(),
  isolate: (log) => isolate(opened.find((one) => one.log === log) as TestLog, opened),
  reset: async () => {
    root = newRoot();
    opened.length = 0;
  },
});
