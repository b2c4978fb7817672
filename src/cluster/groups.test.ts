// Goal: a cluster with several groups records the first slots of each group in its log, and every
// node of the group knows them, also after a restart.
import { expect, test } from "vitest";
import type { ClusterGroups } from "../storage/log/cluster-groups.ts";
import { closeAll, inStep, leaderOf, recover, TestCluster } from "./testing/nodes.ts";

const groups: ClusterGroups = {
  markLost: async () => {},
  own: 1,
  firstSlots: "0-99",
  foundingProblem: null,
  trust: () => {},
  all: [],
  onChange: () => {},
  publish: () => {},
  refresh: async () => {},
  keyring: async () => null,
  close: () => {},
};

test("groups: the first slots are in the log before any write of a client", async () => {
  const cluster = new TestCluster();
  cluster.groups = groups;
  const nodes = [await cluster.open("a"), await cluster.open("b")];
  const leader = await leaderOf(nodes);
  const script = "return redis.call('get', 'foo')";
  expect(await leader.run("eval", script, "0")).toMatch(/non local key/);
  await inStep(nodes);
  for (const { node } of nodes) expect(node.engine.slots.rows.get("owned")).toBe("0-99");
  await closeAll(nodes);
  const again = [await cluster.open("b"), await cluster.open("a")];
  expect(await (await leaderOf(again)).run("eval", script, "0")).toMatch(/non local key/);
  await inStep(again);
  for (const { node } of again) expect(node.engine.slots.rows.get("owned")).toBe("0-99");
  await closeAll(again);
});

test("groups: a group that began alone keeps all slots after a recovery", async () => {
  const cluster = new TestCluster();
  const alone = await cluster.open("a");
  await alone.run("set", "foo", "v");
  await alone.node.close();
  cluster.group.lose(0);
  cluster.groups = { ...groups, own: 0 };
  const again = await cluster.start("a");
  await recover(again, { nodes: 1 });
  await leaderOf([again]);
  expect(again.node.engine.slots.text).toBe("0-16383");
  await again.node.close();
});
