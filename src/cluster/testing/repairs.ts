/**
 * A group of nodes for tests that corrupt a node's store. Each test value has a unique size, by
 * which a test can find the value's encrypted record on the disk.
 * @module
 */
import { expect, onTestFinished } from "vitest";
import { eventsOf, replicaOf } from "../../backup/write/testing/rig.ts";
import { corruptValue } from "../../node/testing/corruption.ts";
import type { TestNode } from "../../node/testing/harness.ts";
import type { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { until } from "../../platform/testing/wait.ts";
import type { PeerNetwork } from "../../replica/peers/peer-network.ts";
import { closeAll, inStep, TestCluster } from "./nodes.ts";

export const sizes = { x: 3000, y: 4000, z: 5000 };
type Key = keyof typeof sizes;

/**
 * Starts a group with data, led by node "a". The log is then truncated, so that a new node has to
 * copy another node's store.
 */
export async function filled(names = "abc") {
  const cluster = new TestCluster();
  const nodes: Record<string, TestNode> = {};
  onTestFinished(() => closeAll(Object.values(nodes)));
  const start = async (name: string): Promise<TestNode> => {
    nodes[name] = await cluster.start(name);
    return nodes[name];
  };
  for (const name of names) await (await start(name)).node.joined;
  const settle = async (running = Object.values(nodes)): Promise<void> => {
    const { appliedIndex } = nodes.a.node.status();
    while (cluster.group.first <= appliedIndex) {
      await nodes.a.run("incr", "n");
      await inStep(running);
      for (const { node } of running) await node.checkpoint();
    }
  };
  for (const [key, bytes] of Object.entries(sizes))
    await nodes.a.run("set", key, key.repeat(bytes));
  await settle();
  const diskOf = (name: string) => cluster.disks.get(name) as MemoryDisk;
  const corrupt = (name: string, key: Key): void =>
    expect(corruptValue(diskOf(name), sizes[key])).toBe(1);
  const wipe = async (name: string): Promise<TestNode> => {
    await nodes[name].node.close();
    cluster.disks.delete(name);
    return start(name);
  };
  return { cluster, nodes, start, settle, diskOf, corrupt, wipe };
}

/** Reads all test keys from the node's disk, and returns the names of those that are unreadable. */
export async function unreadable(test: TestNode): Promise<string> {
  await until(() => test.node.cluster?.mayReadLocally === true);
  await test.node.engine.evictAll();
  let keys = "";
  for (const [key, bytes] of Object.entries(sizes))
    if (!(await test.run("get", key)).includes(key.repeat(bytes))) keys += key;
  return keys;
}

export const untilEvent = (test: TestNode, event: string, count = 1): Promise<void> =>
  until(
    () => eventsOf(test).filter((one) => one === event).length >= count,
    () => test.alarms.join("\n"),
  );

export const problemOf = ({ node }: TestNode): string =>
  node.status().failingJobs?.find(({ name }) => name === "store-repair")?.problem ?? "";

export const storeOf = (disk: MemoryDisk) =>
  [...disk.contents()].filter(([at]) => at.includes("/store/"));

/**
 * Runs `step` once, in the middle of the node's next copy of another node's store, when its own
 * store has already been deleted.
 */
export function duringCopy(test: TestNode, step: (sender: string) => unknown): void {
  const network = replicaOf(test).node.peers.network as PeerNetwork;
  const { snapshot } = network;
  network.snapshot = async function* (from, need, held) {
    let chunks = 0;
    for await (const chunk of snapshot(from, need, held)) {
      if (++chunks === 3) {
        network.snapshot = snapshot;
        await step(from.nodeId);
      }
      yield chunk;
    }
  };
}
