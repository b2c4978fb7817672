/**
 * Opens logs in a test's etcd cluster. Each one has connections of its own, which a test can cut.
 * @module
 */

import { systemRandom as random } from "../../src/platform/crypto/random.ts";
import { systemClock as clock } from "../../src/platform/process/clock.ts";
import { systemScheduler as scheduler } from "../../src/platform/process/scheduler.ts";
import { until } from "../../src/platform/testing/wait.ts";
import type { LivenessKeys } from "../../src/storage/log/cluster-log.ts";
import type { EtcdServers } from "../../src/storage/log/etcd/client/channel.ts";
import type { EtcdLog } from "../../src/storage/log/etcd/log.ts";
import {
  type EtcdRoot,
  type EtcdRootOptions,
  openEtcdRoot,
} from "../../src/storage/log/etcd/open.ts";
import { Network } from "./cuttable.ts";
import type { EtcdCluster } from "./etcd.ts";

let roots = 0;

/** Name of a root that no other test uses. */
export function newRoot(): string {
  return `/test/${process.pid}/${++roots}`;
}

export interface TestLog {
  readonly log: EtcdLog;
  readonly network: Network;
}

type TestLogOptions = Partial<Omit<EtcdRootOptions, "servers">> & {
  readonly servers?: Partial<EtcdServers>;
  readonly livenessKeys?: LivenessKeys;
};

export function openTestRoot(
  etcd: Pick<EtcdCluster, "endpoints">,
  options: TestLogOptions = {},
): { root: EtcdRoot; network: Network } {
  const network = new Network();
  const servers = { connect: network.connect, endpoints: etcd.endpoints, ...options.servers };
  const all = { root: newRoot(), clock, random, scheduler, ...options, servers };
  return { root: openEtcdRoot(all), network };
}

export async function openTestLog(
  etcd: EtcdCluster,
  nodeId: string,
  options: TestLogOptions = {},
): Promise<TestLog> {
  const { root, network } = openTestRoot(etcd, options);
  const self = { nodeId, peerAddress: "", clientAddress: "" };
  const log = await root.openLog(self, options.livenessKeys ?? null);
  await root.close();
  return { log, network };
}

/** Cuts the connections of `one` until another one of `all` has taken over. */
export async function isolate(one: TestLog, all: readonly TestLog[]): Promise<void> {
  one.network.cut = true;
  await until(() => all.some((other) => other !== one && other.log.mayRead));
  one.network.cut = false;
}
