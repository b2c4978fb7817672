// Goal: a node does not start among nodes that are too old, but it starts among all others.
// Method: the database is at level 1. The current build needs nodes that support level 2.
// @module-tag virtual-time
import { expect, onTestFinished, test } from "vitest";
import { thisBuild } from "../base/feature-level.ts";
import type { TestNode } from "../node/testing/harness.ts";
import { TestGroups } from "./testing/groups.ts";
import { closeAll, leaderOf, TestCluster } from "./testing/nodes.ts";

const buildOf = (levelMax: number, peerLevelMin: number) => ({
  build: { ...thisBuild, initialLevel: 1, levelMax, peerLevelMin },
});
const tooOld = buildOf(1, 1);
const previous = buildOf(2, 1);
const current = buildOf(3, 2);

/** Starts the nodes a, b and so on. The first one leads. */
async function group(...builds: (typeof current)[]) {
  const cluster = new TestCluster();
  const nodes: TestNode[] = [];
  onTestFinished(() => closeAll(nodes));
  const open = async (name: string, deps = current): Promise<TestNode> => {
    const started = await cluster.open(name, {}, deps);
    nodes.push(started);
    return started;
  };
  for (const [n, deps] of builds.entries()) {
    await open("abc"[n], deps);
    await leaderOf(nodes);
  }
  return { cluster, nodes, open };
}

test("old nodes: a node refuses to start among them until they have stopped", async () => {
  const { cluster, nodes, open } = await group(tooOld, tooOld, tooOld);
  const [a, b, c] = nodes;
  await c.node.close();
  await expect(open("c")).rejects.toThrow(
    /CLUSTER_VERSIONS_MIXED.*node a at a supports only level 1, node b .*feature level 2/,
  );
  expect(await a.run("set", "k", "v")).toBe("+OK\r\n");
  await b.node.close();
  await cluster.kill(a);
  const upgraded = [await open("a"), await open("b"), await open("c")];
  expect(await (await leaderOf(upgraded)).run("get", "k")).toBe("$1\r\nv\r\n");
});

test("old nodes: a record whose node does not answer prevents no start", async () => {
  const { cluster, nodes, open } = await group(tooOld, tooOld);
  await nodes[1].node.close();
  cluster.peers.filtered.add("a");
  const { node } = await cluster.start("b", {}, current);
  onTestFinished(() => node.close());
  await nodes[0].node.close();
  await node.joined;
  expect((await open("a")).node.status().state).toBe("serving");
});

test("old nodes: the oldest version that is allowed prevents no start", async () => {
  const { open } = await group(previous, previous);
  expect((await open("c")).node.status().state).toBe("serving");
});

test("old nodes: one beside a current leader prevents no start", async () => {
  const { open } = await group(current, tooOld);
  expect((await open("c")).node.status().state).toBe("serving");
});

test("old nodes: the leader of another group counts too", async () => {
  const { nodes, clusters } = await new TestGroups().open({}, tooOld);
  onTestFinished(() => closeAll(nodes));
  await nodes[1].node.close();
  await expect(clusters[1].open("g1", {}, current)).rejects.toThrow(/VERSIONS_MIXED.*node g0/);
  await nodes[0].node.close();
  nodes[0] = await leaderOf([await clusters[0].open("g0", {}, current)]);
  nodes[1] = await leaderOf([await clusters[1].open("g1", {}, current)]);
});
