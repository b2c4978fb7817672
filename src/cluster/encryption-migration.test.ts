// Goal: a migration to encryption leaves no plaintext on any member or in the shared log, and the
// group can still take nodes, whichever steps they have missed.
// @module-tag virtual-time
// @module-tag slow

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { proposeChange } from "../control/start.ts";
import { noStamp } from "../formats/codec/stamp.ts";
import { replicaOf } from "../node/restore/testing/rig.ts";
import { fresh, type TestNode } from "../node/testing/harness.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { until } from "../platform/testing/wait.ts";
import { bothLayers } from "../storage/store/testing/outer-layer.ts";
import { closeAll, inStep, leaderOf, recover, TestCluster, untilWaiting } from "./testing/nodes.ts";

const canary = "card-4111";
const migrate = { encryption: "migrate" } as const;
const slow = { tags: "slow" };
let cluster: TestCluster;
let opened: TestNode[];
let a: TestNode;
let b: TestNode;

async function open(...args: Parameters<TestCluster["open"]>): Promise<TestNode> {
  const node = await cluster.open(...args);
  opened.push(node);
  return node;
}

beforeEach(async () => {
  cluster = new TestCluster();
  opened = [];
  cluster.group.truncates = false;
  await (await cluster.open("a", { encryption: "off" })).node.close();
  a = await open("a", migrate);
  b = await open("b", migrate);
  await a.run("set", "old", canary);
  await until(() => hasPlaintext("a") && hasPlaintext("b"));
});
afterEach(() => closeAll(opened));

function hasPlaintext(name: string): boolean {
  const files = bothLayers((cluster.disks.get(name) as MemoryDisk).contents());
  return [...files.values()].some((bytes) => bytes.includes(canary));
}

const isInLog = (): boolean => cluster.group.entries.some((entry) => entry.includes(canary));
const leftInEtcd = ({ node }: TestNode) => node.status().cluster?.plaintextInEtcd;

const steps = [
  () => a.node.keys.bootstrap(fresh()),
  () => a.node.keys.enableStorage(fresh()),
  async () => {
    await a.node.keys.startRewrite(fresh(), 0, 0);
    await until(() => a.node.keys.rewrite(0)?.state === "done");
  },
  () => {
    cluster.group.truncates = true;
    return a.node.keys.enableLog(fresh());
  },
];

async function runSteps(from: number, to = steps.length): Promise<void> {
  for (const step of steps.slice(from, to)) await step();
  await replicaOf(a).clusterRole.shareKeyring();
}

/** Proposes `enable-log` without asking the members or deleting any entries. */
async function enableLogUnchecked(): Promise<void> {
  await replicaOf(a).propose(proposeChange({ kind: "enable-log" }, noStamp), null);
  await replicaOf(a).clusterRole.shareKeyring();
}

/** Gives a node an empty disk. @returns a check for whether the canary was ever written to it. */
function watchedDisk(name: string): () => boolean {
  const disk = new MemoryDisk();
  const step = disk.step.bind(disk);
  let wasSeen = false;
  cluster.disks.set(name, disk);
  vi.spyOn(disk, "step").mockImplementation((...args) => {
    wasSeen ||= hasPlaintext(name);
    return step(...args);
  });
  return () => wasSeen || hasPlaintext(name);
}

test("migration: no plaintext is left, and an empty node joins and leads", async () => {
  await runSteps(0);
  expect([hasPlaintext("a"), hasPlaintext("b"), isInLog()]).toEqual([false, false, false]);
  const sawPlaintext = watchedDisk("c");
  const c = await open("c");
  await closeAll([a, b]);
  await leaderOf([c]);
  expect(await c.run("append", "old", "!")).toBe(":10\r\n");
  expect(sawPlaintext()).toBe(false);
});

test.each([1, 2])("migration: an empty node can join after step %i", slow, async (done) => {
  await runSteps(0, done);
  const c = await open("c", migrate);
  await runSteps(done);
  expect(await c.run("get", "old")).toContain(canary);
  expect(hasPlaintext("c")).toBe(false);
});

test.each([0, 1, 3])("migration: step %i is refused while a member is down", slow, async (done) => {
  await runSteps(0, done);
  await cluster.kill(b);
  await expect(steps[done]()).rejects.toThrow(/ENCRYPTION_NODE_DOWN\] node b/);
  await open("b", migrate);
  await runSteps(done);
  expect(hasPlaintext("b")).toBe(false);
});

test.each([0, 1, 3])("migration: step %i works once a lost member is removed", slow, async (n) => {
  await runSteps(0, n);
  await cluster.kill(b);
  await a.node.cluster?.remove("b");
  await runSteps(n);
  expect([hasPlaintext("a"), isInLog()]).toEqual([false, false]);
});

test("migration: a follower's plaintext prevents the log cutover", slow, async () => {
  await replicaOf(b).store.compactor.stop();
  await runSteps(0, 3);
  await expect(steps[3]()).rejects.toThrow(/CONTROL_CUTOVER_ORDER\] node b/);
});

test.each([0, 1, 2])("migration: a member removed after step %i returns", slow, async (done) => {
  await runSteps(0, done);
  await inStep([a, b]);
  await b.node.close();
  cluster.storage.nodes.delete("b");
  await runSteps(done, 3);
  await enableLogUnchecked();
  const back = await open("b", migrate);
  await until(() => !hasPlaintext("b"));
  await back.node.close();
  expect(await (await open("b")).run("get", "old")).toContain(canary);
});

test("migration: a member that missed the storage cutover needs no sender", slow, async () => {
  await runSteps(0, 1);
  await inStep([a, b]);
  await b.node.close();
  cluster.storage.nodes.delete("b");
  await runSteps(1, 2);
  await a.node.close();
  expect(await (await open("b", migrate)).run("append", "old", "!")).toBe(":10\r\n");
});

test("migration: a store stays usable if etcd loses the storage cutover", slow, async () => {
  await b.node.close();
  b = await open("b", { ...migrate, flushIntervalMs: Infinity });
  await replicaOf(b).store.compactor.stop();
  await runSteps(0, 2);
  await until(() => replicaOf(b).node.keeper.document.storageCutover > 0);
  await cluster.kill(b);
  await a.node.close();
  // The node stays at the state of its store, which precedes the cutover in its manifest.
  cluster.group.lose(0);
  const back = await cluster.start("b", migrate);
  opened.push(back);
  await recover(back, { from: "b" });
  await leaderOf([back]);
  expect(back.node.keys.keyring().storageCutover).toBe(0);
  await back.run("set", "new", "value");
  await back.node.close();
  expect(await (await open("b", migrate)).run("get", "new")).toContain("value");
});

test("migration: a group recovers if it loses etcd right after the bootstrap", slow, async () => {
  await closeAll([a, b]);
  const unflushed = { ...migrate, flushIntervalMs: Infinity };
  a = await leaderOf([await open("a", unflushed)]);
  b = await open("b", unflushed);
  await a.node.checkpoint();
  await runSteps(0, 1);
  await Promise.all([cluster.kill(a), cluster.kill(b)]);
  cluster.group.lose(0);
  const back = await cluster.start("a", migrate);
  opened.push(back);
  await recover(back, { from: "a" });
  a = await leaderOf([back]);
  expect(await a.run("get", "old")).toContain(canary);
});

test.each([1, 2])(
  "migration: a recovery repeats a bootstrap lost after step %i",
  slow,
  async (done) => {
    await closeAll([a, b]);
    const unflushed = { ...migrate, flushIntervalMs: Infinity };
    a = await leaderOf([await open("a", unflushed)]);
    b = await open("b", unflushed);
    for (const one of [a, b]) {
      await one.node.checkpoint();
      await replicaOf(one).store.compactor.stop();
      // The nodes die before their next flush.
      vi.spyOn(replicaOf(one).flusher, "flush").mockResolvedValue();
    }
    await runSteps(0, done);
    await until(() => replicaOf(b).node.keeper.document.clear === null);
    await Promise.all([cluster.kill(a), cluster.kill(b)]);
    cluster.group.lose(0);
    const back = [await cluster.start("a", migrate), await cluster.start("b", migrate)];
    opened.push(...back);
    expect(back.map((one) => replicaOf(one).control.bootstrapped)).toEqual([false, false]);
    await recover(back[0], { nodes: 2 });
    a = await leaderOf(back);
    await inStep(back);
    await runSteps(1);
    expect(await a.run("get", "old")).toContain(canary);
    expect([hasPlaintext("a"), hasPlaintext("b")]).toEqual([false, false]);
  },
);

test("migration: a store from before the bootstrap can follow a recovery", slow, async () => {
  await b.node.close();
  b = await open("b", { ...migrate, flushIntervalMs: Infinity });
  await b.node.checkpoint();
  await runSteps(0, 1);
  await until(() => replicaOf(b).node.keeper.document.clear === null);
  await cluster.kill(b);
  await recover(a, { from: "a" });
  await leaderOf([a]);
  b = await open("b", migrate);
  await runSteps(1);
  expect(await b.run("get", "old")).toContain(canary);
  expect(hasPlaintext("b")).toBe(false);
});

test("migration: an empty node never applies the unauthenticated entries", slow, async () => {
  await runSteps(0, 3);
  await enableLogUnchecked();
  await closeAll([a, b]);
  const entry = cluster.group.entries.find((one) => one.includes(canary)) as Buffer;
  entry.write("forged", entry.indexOf(canary));
  const c = await cluster.start("c");
  opened.push(c);
  await untilWaiting([c], "NODE_NO_SENDER");
  expect(c.node.status().appliedIndex).toBe(0);
  await open("a");
  await c.node.joined;
  expect(await c.run("get", "old")).toContain(canary);
});

test("migration: plaintext in etcd is reported until the log is in a new etcd", slow, async () => {
  await runSteps(0, 3);
  const purge = vi.spyOn(replicaOf(a).log, "clear");
  await enableLogUnchecked();
  expect(leftInEtcd(a)).toBe("entries");
  await until(() => purge.mock.calls.length > 0);
  cluster.group.truncates = true;
  await until(() => leftInEtcd(a) === "files");
  expect(isInLog()).toBe(false);
  await closeAll([a, b]);
  cluster.group.lose(0);
  const again = await cluster.start("a");
  opened.push(again);
  await recover(again, { from: "a" });
  await leaderOf([again]);
  expect(leftInEtcd(again)).toBeUndefined();
});
