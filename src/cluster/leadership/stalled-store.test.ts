// Goal: a leader whose store disk hangs says so, and hands over to a node whose disk works.
// Method: whole nodes on a shared log in memory. The flushes of some stores wait for the test.
// @module-tag virtual-time
import { assert, expect, test, vi } from "vitest";
import { openTestNode, type TestNode } from "../../node/testing/harness.ts";
import { keepAliveTime } from "../../platform/process/scheduler.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import { rank } from "../../replica/api/rank.ts";
import type { Replica } from "../../replica/replica.ts";
import type { Member } from "../../storage/log/cluster-log.ts";
import type { JobExecutor } from "../../storage/store/segments/worker/jobs.ts";
import { closeAll, hashOf, inStep, leaderOf, TestCluster } from "../testing/nodes.ts";
import { chooseSuccessor, transferLeadership } from "./transfer.ts";

const storeOf = ({ node }: TestNode) => (node as unknown as { replica: Replica }).replica.store;

function delayFlushes(one: TestNode, delay: () => Promise<void>): Disposable {
  const store = storeOf(one);
  const flush = store.flush.bind(store);
  return vi.spyOn(store, "flush").mockImplementation((...all) => delay().then(() => flush(...all)));
}

/** @returns a function that lets the disk respond again. */
function stall(one: TestNode): () => void {
  const { promise, resolve } = Promise.withResolvers<void>();
  delayFlushes(one, () => promise);
  return resolve;
}

/** Makes the calls that use libuv's threads wait. @returns a function that ends this. */
function hangFiles(cluster: TestCluster, name: string, hangs = () => true): () => void {
  const disk = cluster.disks.get(name) as MemoryDisk;
  const { promise, resolve } = Promise.withResolvers<void>();
  for (const method of ["replaceFileAsync", "overwriteAsync"] as const) {
    const write = disk[method].bind(disk);
    vi.spyOn(disk, method).mockImplementation(async (path, data) => {
      if (hangs()) await promise;
      return write(path, data);
    });
  }
  return resolve;
}

const termsOf = (nodes: readonly TestNode[]): number =>
  nodes.reduce((sum, { node }) => sum + (node.status().cluster?.timesLed ?? 0), 0);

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
  const { cluster } = c.node;
  assert(cluster !== null);
  const back = cluster.members.find(({ nodeId }) => nodeId === "a") as Member;
  await expect(transferLeadership(keepAliveTime, cluster, back)).rejects.toThrow(/stalled/);
  for (const resume of resumes) resume();
  await pause(1000);
  await inStep(nodes);
  expect(nodes.map(isStalled)).toEqual([false, false, false]);
  expect(hashOf(a)).toBe(hashOf(c));
  await closeAll(nodes);
});

test("stalled store: the leader hands over if a write of the manifest hangs", async () => {
  const cluster = new TestCluster();
  const nodes = [];
  // In a large segment, only the last step of a flush writes the manifest.
  for (const name of ["a", "b"]) nodes.push(await cluster.open(name, { segmentBytes: 8 << 20 }));
  const [a, b] = nodes;
  await a.run("set", "k", "v");
  await pause(5000);
  const { executor } = storeOf(a) as unknown as { executor: JobExecutor };
  const run = executor.run.bind(executor);
  const { promise, resolve } = Promise.withResolvers<void>();
  let hangs = false;
  vi.spyOn(executor, "run").mockImplementation(async (job) => {
    hangs ||= job.type === "replace";
    if (hangs) await promise;
    return run(job);
  });
  while (!hangs) await Promise.all([a.run("incr", "n"), pause(1000)]);
  await pause(41_000);
  expect([isStalled(a), b.node.cluster?.leads]).toEqual([true, true]);
  resolve();
  await closeAll(nodes);
});

test("stalled store: a new leader hands over if its disk holds up the takeover", async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a"), await cluster.open("b")];
  const [a, b] = nodes;
  await inStep(nodes);
  const resolve = hangFiles(cluster, "b");
  // In the second round, the registration of the first one is still waiting.
  for (const waitMs of [43_000, 11_000]) {
    cluster.group.mayLead = (id) => id === "b";
    cluster.depose();
    await until(() => cluster.group.leader?.self.nodeId === "b");
    cluster.group.mayLead = () => true;
    await pause(waitMs);
    expect([isStalled(b), a.node.cluster?.leads]).toEqual([true, true]);
    expect(await a.run("set", "k", "v")).toBe("+OK\r\n");
  }
  resolve();
  await pause(6000);
  expect(isStalled(b)).toBe(false);
  await closeAll(nodes);
});

test("stalled store: a node that is elected while it joins hands over too", async () => {
  const cluster = new TestCluster();
  const a = await cluster.open("a");
  await (await cluster.open("b")).node.close();
  const isElected = (): boolean => cluster.group.leader?.self.nodeId === "b";
  const resolve = hangFiles(cluster, "b", isElected);
  cluster.group.mayLead = (id) => id === "b";
  cluster.depose();
  const starting = cluster.start("b");
  await until(isElected);
  cluster.group.mayLead = () => true;
  await pause(43_000);
  const hasHandedOver = a.node.cluster?.leads;
  resolve();
  const b = await starting;
  await b.node.joined;
  expect(hasHandedOver).toBe(true);
  await closeAll([a, b]);
});

test("stalled store: a winner that is still applying the last entries resigns", async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a"), await cluster.open("b")];
  const [, log] = cluster.group.members;
  const resign = vi.spyOn(log, "resign").mockResolvedValue();
  const resume = stall(nodes[1]);
  await nodes[0].run("set", "k", "v");
  await pause(45_000);
  expect([isStalled(nodes[1]), resign.mock.calls.length]).toEqual([true, 0]);
  // Only etcd's log has this phase, in which it names the node before `leads` becomes true.
  const elected = vi.spyOn(log, "leader", "get").mockReturnValue(log.self);
  await pause(4000);
  expect(resign).toHaveBeenCalledOnce();
  elected.mockRestore();
  resume();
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

test("stalled store: the leader keeps its role if the others notice the hang later", async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a"), await cluster.open("b")];
  const resumes = [hangFiles(cluster, "a")];
  await pause(18_000);
  resumes.push(hangFiles(cluster, "b"));
  await pause(60_000);
  expect([termsOf(nodes), ...nodes.map(isStalled)]).toEqual([1, true, true]);
  for (const resume of resumes) resume();
  await closeAll(nodes);
});

test("stalled store: no failover goes to a node whose disk is silent", async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a"), await cluster.open("b"), await cluster.open("c")];
  const view = nodes[0].node.cluster;
  assert(view !== null);
  const resume = hangFiles(cluster, "b");
  await pause(17_000);
  expect((await chooseSuccessor(keepAliveTime, view)).nodeId).toBe("c");
  const named = view.members.find(({ nodeId }) => nodeId === "b") as Member;
  await expect(transferLeadership(keepAliveTime, view, named)).rejects.toThrow(/not responded/);
  resume();
  await closeAll(nodes);
});

test("stalled store: a flush of 25 seconds defers a candidate, but deposes no leader", async () => {
  const nodes = await threeNodes();
  const [a] = nodes;
  const electionRank = () => a.node.status().cluster?.fitness.remembered.rank;
  const resume = stall(a);
  await a.run("set", "k", "v");
  await pause(25_000);
  expect(electionRank()).toBe(rank.unable);
  resume();
  await pause(2000);
  expect([electionRank(), termsOf(nodes)]).toEqual([rank.fit, 1]);
  await closeAll(nodes);
});

test("stalled store: the probe writes less than 100 MB a day, and only on a member", async () => {
  const cluster = new TestCluster();
  const alone = new MemoryDisk();
  const nodes = [await cluster.open("a"), await openTestNode(alone)];
  const disks = [cluster.disks.get("a") as MemoryDisk, alone];
  const writes = disks.map((disk) => vi.spyOn(disk, "overwriteAsync"));
  await pause(100_000);
  const journalFactor = 4;
  const [member, single] = writes.map(({ mock }) =>
    mock.calls.reduce((sum, [, data]) => sum + 864 * journalFactor * data.length, 0),
  );
  expect([member > 0, member < 100e6, single]).toEqual([true, true, 0]);
  await closeAll(nodes);
});

test("stalled store: the role does not go round if all disks are slow", async () => {
  const nodes = await threeNodes();
  const slow = nodes.map((one, n) => delayFlushes(one, () => pause(45_000 + 4000 * n)));
  for (let second = 0; second < 300; second++) {
    await (await leaderOf(nodes)).run("incr", "n");
    await pause(1000);
  }
  const ranks = nodes.map(({ node }) => node.status().cluster?.fitness.remembered.rank);
  expect([termsOf(nodes), ...ranks]).toEqual([1, rank.unable, rank.unable, rank.unable]);
  for (const one of slow) one[Symbol.dispose]();
  await pause(60_000);
  await closeAll(nodes);
});

test("stalled store: the alarm of an idle node ends without another flush", async () => {
  const a = await new TestCluster().open("a");
  await pause(5000);
  using _ = delayFlushes(a, () => pause(40_000));
  await a.run("set", "k", "v");
  await pause(38_000);
  expect(isStalled(a)).toBe(true);
  await pause(60_000);
  expect(isStalled(a)).toBe(false);
  await a.node.close();
});

test("stalled store: a flush that waits only for the CPU is no reason to hand over", async () => {
  const nodes = await threeNodes();
  const store = storeOf(nodes[0]);
  const flush = store.flush.bind(store);
  // Indexing follows the write, and shares the event loop with the clients.
  const slowIndexing = vi.spyOn(store, "flush");
  slowIndexing.mockImplementation(async (run, commit, onStep) => {
    await flush(run, commit);
    onStep?.("index");
    await pause(50_000);
  });
  await nodes[0].run("set", "k", "v");
  await pause(45_000);
  expect([termsOf(nodes), isStalled(nodes[0])]).toEqual([1, false]);
  slowIndexing.mockRestore();
  await pause(10_000);
  await closeAll(nodes);
});

test.for([
  ["EROFS", true],
  ["ENOSPC", false],
] as const)("stalled store: an idle follower whose probe gets %s", async ([code, expected]) => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a"), await cluster.open("b")];
  await pause(10_000);
  const failing = vi.spyOn(cluster.disks.get("b") as MemoryDisk, "overwriteAsync");
  failing.mockRejectedValue(Object.assign(new Error(code), { code }));
  await pause(40_000);
  expect(nodes.map(isStalled)).toEqual([false, expected]);
  failing.mockRestore();
  await pause(6000);
  expect(isStalled(nodes[1])).toBe(false);
  await closeAll(nodes);
});
