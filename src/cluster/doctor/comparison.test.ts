// Goal: a comparison finds each difference between replicas, and none where there is none, while
// clients write and keys expire.
// Method: three nodes in one process. The test changes one of them behind the log's back.
// @module-tag virtual-time
// @module-tag slow

import { expect, test } from "vitest";
import type { TestNode } from "../../node/testing/harness.ts";
import { systemClock } from "../../platform/process/clock.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import type { Comparison, KeyRange } from "../../replica/api/doctor-api.ts";
import type { Replica } from "../../replica/replica.ts";
import type { Member } from "../../storage/log/cluster-log.ts";
import { digestCall } from "../peer-service.ts";
import { closeAll, inStep, leaderOf, TestCluster } from "../testing/nodes.ts";
import { compareReplicas } from "./comparison.ts";
import { RangeComparison } from "./ranges.ts";

async function compare({ node }: TestNode): Promise<Comparison> {
  let comparison: Comparison | undefined;
  await until(async () => {
    comparison = await node.cluster?.compare();
    return comparison?.isDone === true;
  });
  return comparison as Comparison;
}

const variantsOf = ({ replicas }: Comparison): number[] => replicas.map(({ variant }) => variant);

async function filled(): Promise<{ nodes: TestNode[]; leader: TestNode }> {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a"), await cluster.open("b")];
  // According to the clock of the third node, this key has already expired.
  const clock = { ...systemClock, nowMs: () => systemClock.nowMs() + 1_200_000 };
  nodes.push(await cluster.open("c", {}, { clock }));
  const leader = await leaderOf(nodes);
  await leader.run("set", "expiring", "v", "px", "600000");
  await leader.run("mset", ...Array.from({ length: 1000 }, (_, n) => [`k${n}`, "v"]).flat());
  await leader.run("rpush", "list", ...Array.from({ length: 2000 }, (_, n) => `element ${n}`));
  await nodes[1].node.engine.evictAll();
  return { nodes, leader };
}

test("comparison: replicas are equal while keys change, appear and expire", {
  tags: "slow",
}, async () => {
  const { nodes, leader } = await filled();
  let writes = true;
  const writing = (async () => {
    for (let n = 0; writes; n++)
      await Promise.all([
        leader.run("append", `k${(n * 7) % 1000}`, "x"),
        leader.run("del", `k${(n * 13) % 1000}`),
        leader.run("set", `new${n}`, "v", "px", String(1 + (n % 300))),
        leader.run("lset", "list", String(n % 2000), String(n)),
      ]);
  })();
  for (const asked of nodes) expect(variantsOf(await compare(asked))).toEqual([1, 1, 1]);
  writes = false;
  await writing;
  await leader.run("flushall");
  await leader.run("set", "only", "one");
  await inStep(nodes);
  const { replicas } = await compare(leader);
  expect(replicas.map(({ keys, variant }) => [keys, variant])).toEqual(nodes.map(() => [1, 1]));
  await closeAll(nodes);
});

test("comparison: one other value at one node is found", async () => {
  const { nodes, leader } = await filled();
  await inStep(nodes);
  const { databases } = (nodes[2].node as unknown as { replica: Replica }).replica;
  (databases.database(0).getString(Buffer.from("k500")) as Buffer).write("w");
  const { replicas } = await compare(leader);
  const variantOf = (id: string) => replicas.find(({ nodeId }) => nodeId === id)?.variant;
  expect([variantOf("a") === variantOf("b"), variantOf("a") === variantOf("c")]).toEqual([
    true,
    false,
  ]);
  await closeAll(nodes);
});

test("comparison: ranges cover each key once, and reveal a difference", async () => {
  const { nodes, leader } = await filled();
  await inStep(nodes);
  const { node, cluster } = (leader.node as unknown as { replica: Replica }).replica;
  const inRanges = async (): Promise<Comparison> => {
    const comparison = new RangeComparison();
    const inRange = async (range: KeyRange): Promise<Comparison> => {
      const members = cluster?.members ?? [];
      const digest = (member: Member, index: number) =>
        node.peers.atNode(member, digestCall, { index, range });
      const step = await compareReplicas({ members, digest, scheduler: node.scheduler });
      expect(step.replicas[0].scanned).toBeLessThan(300);
      return step;
    };
    for (;;) {
      const step = await comparison.step(node.clock, 5, inRange);
      if (step.isDone) return step;
      await pause(20);
    }
  };
  const { replicas } = await inRanges();
  expect(replicas.map(({ keys, variant }) => [keys, variant])).toEqual(nodes.map(() => [1002, 1]));
  const { databases } = (nodes[2].node as unknown as { replica: Replica }).replica;
  (databases.database(0).getString(Buffer.from("k500")) as Buffer).write("w");
  expect(variantsOf(await inRanges())).toEqual([1, 1, 2]);
  await closeAll(nodes);
});

test.each([
  ["continues while a node is catching up", 1, false],
  ["ends if a node has stalled", 0, true],
])("comparison: it %s", async (_, entriesPerPoll, isDone) => {
  const applied: Record<string, number> = { ahead: 1000, behind: 1 };
  const delay = async (ms: number): Promise<void> => {
    // Polls take no time, and the timeout of a call never expires.
    if (ms > 1000) await new Promise(() => {});
    applied.behind += entriesPerPoll;
  };
  const comparison = await compareReplicas({
    members: Object.keys(applied).map((nodeId) => ({ nodeId }) as Member),
    async digest({ nodeId }, index) {
      const result = applied[nodeId] === index ? { keys: 0, digest: "same" } : null;
      return { appliedIndex: applied[nodeId], scanned: 0, keys: 0, isReady: true, result };
    },
    scheduler: { delay, yieldNow: async () => {} },
  });
  expect(comparison.isDone).toBe(isDone);
  expect(comparison.replicas[1].failure.includes("has applied only")).toBe(isDone);
});
