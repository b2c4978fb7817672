// Goal: a node that is too small for the keys costs the group no data, even if it has to lead.
// Method: whole nodes on a shared log, with an eviction policy. The test chooses who wins.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test } from "vitest";
import { indexSlotBytes } from "../../base/memory-budget.ts";
import { replicaOf } from "../../node/restore/testing/rig.ts";
import type { TestNode } from "../../node/testing/harness.ts";
import { pause } from "../../platform/testing/wait.ts";
import { defaultPolicy } from "../../state/keyspace/resident/access.ts";
import { closeAll, leaderOf, TestCluster } from "../testing/nodes.ts";

const keys = 2000;
const policy = { ...defaultPolicy, name: "allkeys-lru", bytesMax: 1 << 30 };

/** Node `a` leads, and `small` joins once there are twice as many keys as it can hold. */
async function withSmallNode() {
  const cluster = new TestCluster();
  const a = await cluster.open("a");
  const nodes = [a];
  onTestFinished(() => closeAll(nodes));
  a.node.engine.setAccessPolicy(policy);
  await a.run("mset", ...Array.from({ length: keys }, (_, n) => [`k${n}`, "v"]).flat());
  await pause(1000);
  const small = await cluster.open("small", { indexBytesMax: (keys / 2) * indexSlotBytes });
  nodes.push(small);
  small.node.engine.setAccessPolicy(policy);
  await pause(1000);
  return { cluster, nodes, a, small };
}

const sizeAt = async (one: TestNode) => Number((await one.run("dbsize")).slice(1));

test("small leader: it evicts nothing while a larger node runs, and yields to it", async () => {
  const { cluster, a, small } = await withSmallNode();
  const { stalls } = replicaOf(a).maintenance;
  Object.assign(stalls, { waitedMs: 31_000, tick: () => {} });
  await leaderOf([small]);
  stalls.waitedMs = 0;
  await pause(30_000);
  expect([cluster.group.leader?.self.nodeId, await sizeAt(small)]).toEqual(["small", keys]);
  await pause(40_000);
  expect([cluster.group.leader?.self.nodeId, await sizeAt(a)]).toEqual(["a", keys]);
});

test("small leader: it evicts once the larger node has been down for ten minutes", async () => {
  const { a, small } = await withSmallNode();
  await a.node.close();
  await leaderOf([small]);
  await pause(540_000);
  expect(await sizeAt(small)).toBe(keys);
  await pause(90_000);
  expect(await sizeAt(small)).toBeLessThan(keys / 2);
});

test("small leader: it does not wait for a larger node that has been removed", async () => {
  const { cluster, a, small } = await withSmallNode();
  await a.node.close();
  await leaderOf([small]);
  await cluster.storage.connect(Date.now).forget("a");
  await pause(30_000);
  expect(await sizeAt(small)).toBeLessThan(keys / 2);
});

test("small leader: a stopping leader prefers a node that has just recovered", async () => {
  const { cluster, nodes, a } = await withSmallNode();
  const recovered = await cluster.open("b");
  nodes.push(recovered);
  const { stalls } = replicaOf(recovered).maintenance;
  Object.assign(stalls, { waitedMs: 31_000, tick: () => {} });
  await pause(6000);
  stalls.waitedMs = 0;
  await a.node.cluster?.stepAside();
  expect(await leaderOf(nodes)).toBe(recovered);
});

/** Stops both nodes, and starts only the small one, as if the other were still loading. */
async function restartSmallFirst() {
  const { cluster, nodes } = await withSmallNode();
  await closeAll(nodes.splice(0).reverse());
  const small = await cluster.open("small", { indexBytesMax: (keys / 2) * indexSlotBytes });
  nodes.push(small);
  small.node.engine.setAccessPolicy(policy);
  await leaderOf([small]);
  return { cluster, nodes, small };
}

test("small leader: it evicts nothing while the other nodes may still be starting", async () => {
  const { cluster, nodes, small } = await restartSmallFirst();
  await pause(120_000);
  expect(await sizeAt(small)).toBe(keys);
  const a = await cluster.open("a");
  nodes.push(a);
  await leaderOf([a]);
  expect(await sizeAt(a)).toBe(keys);
});

test("small leader: it waits only ten minutes for a node that does not start", async () => {
  const { small } = await restartSmallFirst();
  await pause(630_000);
  expect(await sizeAt(small)).toBeLessThan(keys / 2);
});

test("small leader: it evicts as soon as the other nodes turn out to be small too", async () => {
  const { cluster, nodes, small } = await restartSmallFirst();
  nodes.push(await cluster.open("a", { indexBytesMax: (keys / 2) * indexSlotBytes }));
  await pause(30_000);
  expect(await sizeAt(small)).toBeLessThan(keys / 2);
});
