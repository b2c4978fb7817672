// Goal: keys expire by the time that most clocks of a group support, whichever node leads.
// Method: nodes whose wall clocks the test sets, and a lock whose remaining time it compares.
// @module-tag virtual-time
// @module-tag slow

import { expect, onTestFinished, test, vi } from "vitest";
import { replicaOf } from "../backup/write/testing/rig.ts";
import type { TestNode } from "../node/testing/harness.ts";
import { systemClock } from "../platform/process/clock.ts";
import { pause, until } from "../platform/testing/wait.ts";
import type { ClusterLog } from "../storage/log/cluster-log.ts";
import { closeAll, leaderOf, TestCluster } from "./testing/nodes.ts";

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
const ok = "+OK\r\n";

class SkewedCluster extends TestCluster {
  readonly errorsMs: Record<string, number> = { a: 0, b: 0, c: 0 };
  nodes: TestNode[] = [];

  protected override connect() {
    return this.storage.connect();
  }

  async add(...names: string[]): Promise<TestNode> {
    for (const name of names) {
      const clock = { ...systemClock, nowMs: () => Date.now() + this.errorsMs[name] };
      this.nodes.push(await this.open(name, {}, { clock }));
    }
    return leaderOf(this.nodes);
  }

  setAll(errorMs: number): void {
    Object.assign(this.errorsMs, { a: errorMs, b: errorMs, c: errorMs });
  }

  /** Stops the leader last. */
  async stop(): Promise<void> {
    for (const node of this.nodes.splice(0).reverse()) await closeAll([node]);
  }
}

/** Node `a` leads, and has a lock that lasts for a week. */
async function started(...names: string[]) {
  const cluster = new SkewedCluster();
  onTestFinished(() => cluster.stop());
  const leader = await cluster.add(...names);
  const deadlineMs = Date.now() + 7 * dayMs;
  expect(await leader.run("set", "lock", "1", "pxat", `${deadlineMs}`)).toBe(ok);
  /** How far the time of a node is ahead of the true time. */
  const aheadMs = async (at: TestNode): Promise<number> =>
    deadlineMs - Number((await at.run("pttl", "lock")).slice(1)) - Date.now();
  return { cluster, leader, aheadMs };
}

test.for([2, 3])(
  "group time: a step of the leader's clock changes nothing, in a group of %d",
  async (size) => {
    const names = ["a", "b", "c"].slice(0, size);
    const { cluster, leader, aheadMs } = await started(...names);
    for (const errorMs of [20_000, hourMs / 2, 3 * hourMs, 400 * dayMs].flatMap((ms) => [
      ms,
      -ms,
    ])) {
      cluster.errorsMs.a = errorMs;
      await pause(errorMs === 20_000 ? 5000 : 1000);
      expect(await leader.run("set", "k", "v")).toBe(ok);
      expect(Math.abs(await aheadMs(leader))).toBeLessThan(500);
      const { node, engine } = replicaOf(leader);
      for (const timeMs of [engine.timeMs, node.clock.nowMs()])
        expect(Math.abs(timeMs - Date.now())).toBeLessThan(500);
    }
    const outvoted = expect.stringMatching(/^clock-outvoted: .*OUTVOTED.* 20 s ahead/);
    expect(cluster.nodes.map(({ alarms }) => alarms).slice(0, 2)).toEqual([[outvoted], []]);
  },
);

test("group time: a leader renews its lease once when its clock is set forward", async () => {
  const { cluster, leader } = await started("a", "b", "c");
  const renewals = vi.spyOn(replicaOf(leader).cluster as ClusterLog, "renewClock");
  await pause(1000);
  cluster.errorsMs.a = 9 * hourMs;
  await pause(1000);
  expect(renewals).toHaveBeenCalledOnce();
});

test("group time: what a follower has believed does not count once it leads", async () => {
  const { cluster, leader, aheadMs } = await started("a", "b", "c");
  const [, follower] = cluster.nodes;
  // For a moment, the follower sees a wrong majority, which the leader never counts.
  cluster.setAll(hourMs / 2);
  expect(await Promise.resolve(follower.node.engine.timeMs)).toBeGreaterThan(Date.now() + 60_000);
  cluster.setAll(0);
  cluster.group.mayLead = (id) => id === "b";
  await leader.node.cluster?.resign();
  await leaderOf([follower]);
  expect(await aheadMs(follower)).toBeLessThan(3000);
});

test("group time: two clocks that are hours off leave the time to the third", async () => {
  const { cluster, leader, aheadMs } = await started("a", "b", "c");
  Object.assign(cluster.errorsMs, { a: 3 * hourMs, b: 3 * hourMs });
  await pause(1000);
  expect(await leader.run("set", "k", "v")).toBe(ok);
  cluster.errorsMs.c = 3 * hourMs;
  await pause(1000);
  expect(await leader.run("set", "k", "v")).toMatch("NODE_CLOCK_AHEAD");
  expect(Math.abs(await aheadMs(leader))).toBeLessThan(500);
});

test.for([
  [["a"], 0],
  [["b", "c"], 9],
  [["a", "b", "c"], 9],
] as const)("group time: a lasting step of the clocks %j moves it by %d hours", async (row) => {
  const [names, hours] = row;
  const { cluster, aheadMs } = await started("a", "b", "c");
  await cluster.nodes[0].run("set", "session", "ada", "ex", "1800");
  for (const name of names) cluster.errorsMs[name] = 9 * hourMs;
  await pause(1000);
  expect(await cluster.nodes[0].run("get", "session")).toMatch(hours > 0 ? "UNDECIDED" : "ada");
  await pause(61_000);
  const leader = await leaderOf(cluster.nodes);
  expect(await leader.run("set", "k", "v")).toBe(ok);
  expect(Math.abs((await aheadMs(leader)) - hours * hourMs)).toBeLessThan(3000);
});

test("group time: it waits for clocks that were set back, also across a handover", async () => {
  const { cluster, leader } = await started("a", "b", "c");
  cluster.setAll(-hourMs - 40_000);
  await pause(30_000);
  expect(await leader.run("set", "k", "v")).toMatch("NODE_CLOCK_BEHIND");
  expect(leader.node.cluster?.leads).toBe(true);
  cluster.group.mayLead = (id) => id === "b";
  await leader.node.cluster?.resign();
  await pause(15_000);
  expect(await cluster.nodes[1].run("set", "k", "v")).toBe(ok);
});

test.for([
  [36 * dayMs, "NODE_CLOCK_AHEAD"],
  [-2 * hourMs, "NODE_CLOCK_BEHIND"],
] as const)("group time: a start with all clocks %d ms off loses nothing", async ([ms, code]) => {
  const { cluster, aheadMs } = await started("a", "b", "c");
  await cluster.stop();
  cluster.setAll(ms);
  const leader = await cluster.add("a", "b", "c");
  await pause(40_000);
  expect(await leader.run("set", "k", "v")).toMatch(code);
  expect(await leader.run("get", "lock")).toMatch(/^-TRYAGAIN .EXPIRY_TIME_UNKNOWN/);
  cluster.setAll(0);
  expect(await leader.run("set", "k", "v")).toBe(ok);
  expect(Math.abs(await aheadMs(leader))).toBeLessThan(3000);
});

test("group time: any node's confirmation ends an outage, but outvotes nobody", async () => {
  const { cluster } = await started("a", "b", "c");
  await cluster.stop();
  cluster.setAll(40 * dayMs);
  const leader = await cluster.add("a", "b", "c");
  cluster.nodes[2].node.engine.settings.set("clock", "trusted");
  await until(async () => (await leader.run("set", "k", "v", "ex", "600")) === ok);
  expect(await leader.run("get", "lock")).toBe("$-1\r\n");
  cluster.errorsMs.a += dayMs;
  leader.node.engine.settings.set("clock", "trusted");
  await pause(1000);
  expect(await leader.run("exists", "k")).toBe(":1\r\n");
});

test("group time: the first node to start waits for a second clock", async () => {
  const { cluster, aheadMs } = await started("a", "b", "c");
  await cluster.stop();
  cluster.errorsMs.a = 20 * dayMs;
  const leader = await cluster.add("a");
  await pause(20_000);
  expect(await leader.run("set", "k", "v")).toMatch("NODE_CLOCK_UNCONFIRMED");
  await cluster.add("b");
  await pause(20_000);
  expect(await leader.run("set", "k", "v")).toBe(ok);
  expect(Math.abs(await aheadMs(leader))).toBeLessThan(3000);
});

test.for([
  [["a"], 0, 1000],
  [["a", "b"], 30_000, 31_000],
] as const)("group time: one node of %j resumes after a weekend", async ([names, min, max]) => {
  const { cluster, aheadMs } = await started(...names);
  await cluster.stop();
  cluster.setAll(3 * dayMs);
  const beganMs = performance.now();
  const leader = await cluster.add("a");
  await until(async () => (await leader.run("set", "k", "v")) === ok);
  expect(performance.now() - beganMs).toBeGreaterThanOrEqual(min);
  expect(performance.now() - beganMs).toBeLessThan(max);
  expect(Math.abs((await aheadMs(leader)) - 3 * dayMs)).toBeLessThan(500);
  expect(leader.alarms).toEqual([]);
});

test.for([400, -400])(
  "group time: two nodes resume after a weekend, although one clock is %d days off",
  async (days) => {
    const { cluster, aheadMs } = await started("a", "b", "c");
    await cluster.stop();
    Object.assign(cluster.errorsMs, { a: 3 * dayMs, b: days * dayMs });
    await cluster.add("a", "b");
    await pause(35_000);
    const leader = await leaderOf(cluster.nodes);
    expect(await leader.run("set", "k", "v")).toBe(ok);
    expect(Math.abs((await aheadMs(leader)) - 3 * dayMs)).toBeLessThan(3000);
  },
);
