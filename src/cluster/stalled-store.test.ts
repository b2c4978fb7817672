// Goal: a leader whose store disk hangs says so, and hands over to a node whose disk works.
// Method: whole nodes on a shared log in memory. The flushes of some stores wait for the test.
// @module-tag virtual-time
import { expect, test, vi } from "vitest";
import type { TestNode } from "../node/testing/harness.ts";
import { pause } from "../platform/testing/wait.ts";
import type { Replica } from "../replica/replica.ts";
import { closeAll, hashOf, inStep, leaderOf, TestCluster } from "./testing/nodes.ts";

/** @returns a function that lets the disk respond again. */
function stall({ node }: TestNode): () => void {
  const { store } = (node as unknown as { replica: Replica }).replica;
  const flush = store.flush.bind(store);
  const { promise, resolve } = Promise.withResolvers<void>();
  vi.spyOn(store, "flush").mockImplementation((...all) => promise.then(() => flush(...all)));
  return resolve;
}

const isStalled = ({ node }: TestNode): boolean => node.status().isStoreStalled === true;

async function threeNodes(): Promise<TestNode[]> {
  const cluster = new TestCluster();
  const nodes = [];
  for (const name of ["a", "b", "c"]) nodes.push(await cluster.open(name, { pinnedBytes: 20_000 }));
  return nodes;
}

test("stalled store: the leader hands over to the node whose disk works", async () => {
  const nodes = await threeNodes();
  const [a, b, c] = nodes;
  const resumes = [a, b].map(stall);
  await a.run("set", "k", "v".repeat(30_000));
  await pause(29_000);
  expect([a.node.engine.busy, isStalled(a), a.node.cluster?.leads]).toEqual([true, false, true]);
  await pause(12_000);
  expect(nodes.map(({ node }) => node.cluster?.leads)).toEqual([false, false, true]);
  expect(await c.run("set", "k", "w")).toBe("+OK\r\n");
  expect(a.alarms.filter((one) => one.startsWith("store-stalled"))).toHaveLength(1);
  for (const resume of resumes) resume();
  await pause(200);
  await inStep(nodes);
  expect(nodes.map(isStalled)).toEqual([false, false, false]);
  expect(hashOf(a)).toBe(hashOf(c));
  await closeAll(nodes);
});

test("stalled store: the leader keeps its role if all disks hang", async () => {
  const nodes = await threeNodes();
  const [a] = nodes;
  const resumes = nodes.map(stall);
  await a.run("set", "k", "v");
  await pause(50_000);
  expect(nodes.map(isStalled)).toEqual([true, true, true]);
  expect([(await leaderOf(nodes)) === a, a.node.status().cluster?.timesLed]).toEqual([true, 1]);
  for (const resume of resumes) resume();
  await closeAll(nodes);
});
