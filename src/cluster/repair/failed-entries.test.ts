// Goal: whichever nodes fail at an entry, all of them end with the same data, without an operator.
// Method: APPEND throws on chosen nodes. The failure timeout is short.
// @module-tag virtual-time
// @module-tag slow
import { expect, test } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import type { Watchdog } from "../../base/ports.ts";
import type { TestNode } from "../../node/testing/harness.ts";
import { poisonAppend, poisonKey } from "../../node/testing/poison.ts";
import { systemScheduler } from "../../platform/process/scheduler.ts";
import { throwBug } from "../../platform/testing/bug.ts";
import { until } from "../../platform/testing/wait.ts";
import type { PeerNetwork } from "../../replica/peers/peer-network.ts";
import type { Replica } from "../../replica/replica.ts";
import { closeAll, hashOf, inStep, leaderOf, TestCluster } from "../testing/nodes.ts";

const names = ["a", "b", "c"];
const calm = { flushIntervalMs: 1e9, flushBytes: 1 << 20 };
const nameOf = ({ node }: TestNode): string => node.status().nodeId;

class Rig implements Disposable {
  readonly cluster = new TestCluster();
  nodes: TestNode[] = [];
  /** The nodes on which the poison throws. */
  readonly failing = new Set<string>();
  /** The nodes that have run the poison, once for each run. */
  readonly runs: string[] = [];
  /** The nodes that do not take over. */
  readonly barred = new Set<string>();
  fail = (): void => throwBug("poison");
  private applying = "";
  private readonly poison = poisonAppend(() => {
    this.runs.push(this.applying);
    if (this.failing.has(this.applying)) this.fail();
  });

  constructor() {
    this.cluster.group.failureTimeoutMs = 100;
    this.cluster.group.mayLead = (name) => !this.barred.has(name);
  }

  admit(name: string): void {
    this.barred.delete(name);
    this.cluster.group.changed();
  }

  /** Its process is not ended, so a failed node opens its group again instead. */
  open(name: string): Promise<TestNode> {
    const nothing = (): void => {};
    const beginEntry = (): void => {
      this.applying = name;
    };
    const watchdog: Watchdog = {
      beginEntry,
      endEntry: nothing,
      limitTurns: nothing,
      kill: nothing,
    };
    return this.cluster.open(name, calm, { watchdog });
  }

  /** @returns the leader, then the followers. */
  async start(): Promise<TestNode[]> {
    this.nodes = await Promise.all(names.map((name) => this.open(name)));
    const leader = await leaderOf(this.nodes);
    await leader.run("set", "kept", "1");
    await inStep(this.nodes);
    return [leader, ...this.nodes.filter((node) => node !== leader)];
  }

  /** Waits until all nodes serve the same data. @returns true if the poison is part of it. */
  async converged(): Promise<boolean> {
    const { nodes } = this;
    await until(() => nodes.every(({ node }) => node.cluster?.mayReadLocally === true));
    const leader = await leaderOf(nodes);
    expect(await leader.run("incr", "kept")).toBe(":2\r\n");
    await inStep(nodes);
    expect(new Set(nodes.map(hashOf)).size).toBe(1);
    const stands = (await leader.run("exists", poisonKey)) === ":1\r\n";
    await closeAll(nodes);
    return stands;
  }

  [Symbol.dispose](): void {
    this.poison[Symbol.dispose]();
  }
}

const hasCopied = ({ alarms }: TestNode): boolean => alarms.join().includes("snapshot-received");

test("the proposer drops what all nodes fail at; a returning node never runs it", async () => {
  using rig = new Rig();
  const [leader, follower, away] = await rig.start();
  await rig.cluster.kill(away);
  for (const name of names) rig.failing.add(name);
  await expect(leader.run("append", poisonKey, "x")).rejects.toThrow("NODE_APPLY_DEFECT");
  await until(() => leader.alarms.join().includes("entry-dropped"));
  rig.nodes = [leader, follower, await rig.open(nameOf(away))];
  expect(await rig.converged()).toBe(false);
  expect(rig.runs.toSorted()).toEqual([nameOf(leader), nameOf(follower)].toSorted());
  expect(rig.nodes.some(hasCopied)).toBe(false);
});

test("a proposer behind the log copies a failing node, and drops the entry", async () => {
  using rig = new Rig();
  const [leader, follower, away] = await rig.start();
  const { group } = rig.cluster;
  group.truncates = false;
  await rig.cluster.kill(away);
  await follower.node.checkpoint();
  group.drop(follower.node.status().appliedIndex + 1);
  // The follower retries after this error at once, and never gets to register its store again.
  rig.fail = () => {
    throw new StrongroomError("REQUEST_OVERRAN", "poison");
  };
  for (const name of names) rig.failing.add(name);
  const network = (leader.node as unknown as { replica: Replica }).replica.node.peers.network;
  const { snapshot: whole } = network as PeerNetwork;
  // Every transfer outlasts the follower's wait for a verdict.
  (network as PeerNetwork).snapshot = async function* (member, need, held) {
    const runs = rig.runs.length;
    let chunks = 0;
    for await (const chunk of whole(member, need, held)) {
      yield chunk;
      if (++chunks !== 2) continue;
      await until(() => rig.runs.length > runs);
      await systemScheduler.delay(300);
    }
  };
  await expect(leader.run("append", poisonKey, "x")).rejects.toThrow();
  await until(() => leader.alarms.join().includes("entry-dropped"));
  rig.nodes = [leader, follower];
  expect(await rig.converged()).toBe(false);
  expect(rig.nodes.filter(hasCopied)).toEqual([leader]);
});

test("if only the proposer fails, the entry stands, and it copies a follower", async () => {
  using rig = new Rig();
  const [leader] = await rig.start();
  rig.failing.add(nameOf(leader));
  await expect(leader.run("append", poisonKey, "x")).rejects.toThrow("NODE_APPLY_DEFECT");
  expect(await rig.converged()).toBe(true);
  expect(rig.nodes.filter(hasCopied)).toEqual([leader]);
});

test("a follower that fails on an acknowledged entry copies another node", async () => {
  using rig = new Rig();
  const [leader, follower] = await rig.start();
  rig.failing.add(nameOf(follower));
  expect(await leader.run("append", poisonKey, "x")).toBe(":1\r\n");
  await until(() => hasCopied(follower));
  expect(await rig.converged()).toBe(true);
});

test.each(["memory", "store"])(
  "a follower that has a dropped entry in its %s gives it up",
  async (place) => {
    using rig = new Rig();
    const [leader, follower, other] = await rig.start();
    await rig.cluster.kill(other);
    rig.failing.add(nameOf(leader));
    // The follower finishes the entry, but neither takes over nor answers.
    rig.barred.add(nameOf(follower));
    rig.cluster.peers.unreachable.add(nameOf(follower));
    rig.barred.add(nameOf(leader));
    await expect(leader.run("append", poisonKey, "x")).rejects.toThrow("NODE_APPLY_DEFECT");
    await until(() => rig.runs.includes(nameOf(follower)));
    // In etcd, a follower's flush cannot delete the entries that the leader needs when it reopens.
    rig.cluster.group.truncates = false;
    if (place === "store") await follower.node.checkpoint();
    rig.admit(nameOf(leader));
    await until(() => leader.alarms.join().includes("entry-dropped"));
    rig.cluster.peers.unreachable.clear();
    rig.nodes = [leader, follower];
    await until(() => follower.alarms.join().includes("resync"));
    expect(await rig.converged()).toBe(false);
    expect(hasCopied(follower)).toBe(place === "store");
  },
);

test("a proposer that has omitted an entry yields to an earlier verdict", async () => {
  using rig = new Rig();
  const [leader, follower, other] = await rig.start();
  await rig.cluster.kill(other);
  rig.failing.add(nameOf(leader));
  rig.cluster.peers.unreachable.add(nameOf(follower));
  for (const node of [leader, follower]) rig.barred.add(nameOf(node));
  const index = leader.node.status().appliedIndex + 1;
  await expect(leader.run("append", poisonKey, "x")).rejects.toThrow("NODE_APPLY_DEFECT");
  await until(() => leader.node.status().appliedIndex === index);
  expect(leader.node.cluster?.mayReadLocally).toBe(false);
  rig.cluster.peers.unreachable.clear();
  rig.admit(nameOf(follower));
  rig.nodes = [leader, follower];
  expect(await rig.converged()).toBe(true);
});
