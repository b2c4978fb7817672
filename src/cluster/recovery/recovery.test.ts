// Goal: when etcd loses entries, no node gives up acknowledged writes or keeps keys whose entries
// are lost, and empty nodes do not replace the database with a new one.
// Method: whole nodes on a shared log in memory. test/etcd/recovery.test.ts uses a real etcd.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test, vi } from "vitest";
import { openPair } from "../../key-management/testing/group.ts";
import { convertDirectory } from "../../node/open.ts";
import { removeTree } from "../../node/restore/new-directory.ts";
import { copy } from "../../node/testing/folders.ts";
import { fresh, provideKek, smallOptions, type TestNode } from "../../node/testing/harness.ts";
import { systemClock } from "../../platform/process/clock.ts";
import { systemScheduler } from "../../platform/process/scheduler.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { until } from "../../platform/testing/wait.ts";
import { Flusher } from "../../replica/flush/flusher.ts";
import { SharedStorage } from "../../storage/log/testing/shared-log.ts";
import { inStep, leaderOf, recover, TestCluster, untilWaiting } from "../testing/nodes.ts";
import { awaitDocument } from "./founding.ts";
import { Waiting } from "./waiting.ts";

const rareFlushes = { flushIntervalMs: 600_000, flushBytes: 1 << 20 };

function closing(started: TestNode): TestNode {
  onTestFinished(() => started.node.close());
  return started;
}

test("recovery: a running node flushes its writes before it leaves a lost log", async () => {
  const cluster = new TestCluster();
  const leader = closing(await cluster.open("a", rareFlushes));
  await leader.run("set", "k", "acknowledged");
  await cluster.storage.connect().recovery.close();
  cluster.group.lose(0);
  await until(() => leader.alarms.some((text) => text.startsWith("recovery-needed")));
  expect(await leader.run("get", "k")).toContain("acknowledged");
});

/** The same disks with an empty etcd. */
function withNewEtcd({ disks }: TestCluster): TestCluster {
  const cluster = new TestCluster();
  for (const [name, disk] of disks) cluster.disks.set(name, disk);
  return cluster;
}

/** Nodes `a` and `b` are killed after writes that are only in the log. */
async function killedAfterWrites(): Promise<TestCluster> {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a", rareFlushes), await cluster.open("b", rareFlushes)];
  await inStep(nodes);
  for (const { node } of nodes) await node.checkpoint();
  for (let n = 0; n < 50; n++) await nodes[0].run("incr", "k");
  await inStep(nodes);
  for (const one of nodes.toReversed()) await cluster.kill(one);
  return cluster;
}

test("recovery: a move after a kill is refused, and its advice keeps all writes", async () => {
  const old = await killedAfterWrites();
  for (let attempt = 0; attempt < 2; attempt++) {
    const early = await withNewEtcd(old).start("a");
    for (const from of ["", "a"])
      await expect(recover(early, { from })).rejects.toThrow("RECOVERY_STORES_BEHIND");
    await early.node.close();
  }
  await (await leaderOf([await old.open("a")])).node.close();
  // One complete store is enough.
  const cluster = withNewEtcd(old);
  const a = closing(await cluster.start("a"));
  await recover(closing(await cluster.start("b")), { nodes: 2 });
  await a.node.joined;
  expect(await a.run("get", "k")).toBe("$2\r\n50\r\n");
});

test("recovery: writes that were given up are no objection to the next one", async () => {
  const cluster = withNewEtcd(await killedAfterWrites());
  const first = await cluster.start("a");
  await recover(first, { acceptsOlder: true });
  await first.node.joined;
  await cluster.storage.connect().recovery.close();
  await untilWaiting([first], "LOG_LOST");
  expect((await recover(first, {})).phase).toBe("done");
  await first.node.close();
  // Node b has missed that recovery, and still remembers the writes.
  const next = withNewEtcd(cluster);
  const a = closing(await next.start("a"));
  closing(await next.start("b"));
  expect((await recover(a, { nodes: 2 })).phase).toBe("done");
});

test("recovery: the writes of another copy at the same path are no objection", async () => {
  const cluster = withNewEtcd(await killedAfterWrites());
  const own = cluster.disks.get("a") as MemoryDisk;
  const disk = new MemoryDisk();
  copy(own, "/data", "/data", disk);
  for (const how of ["detach", "attach"] as const) {
    provideKek();
    await convertDirectory(how, smallOptions, { disk }, true);
  }
  removeTree(own, "/data");
  copy(disk, "/data", "/data", own);
  expect((await recover(closing(await cluster.start("a")), {})).phase).toBe("done");
});

test("recovery: a node that is ahead of the log stops the outdated leader", async () => {
  const cluster = new TestCluster();
  cluster.group.truncates = false;
  const first = await cluster.open("a");
  await (await cluster.open("b")).node.close();
  const common = cluster.group.last;
  for (const value of "12345") await first.run("set", "k", value);
  await first.node.close();
  cluster.group.lose(common);
  const outdated = closing(await leaderOf([await cluster.open("b")]));
  const newer = closing(await cluster.start("a"));
  expect(newer.node.status().writesRefused).toContain("LOG_LOST");
  expect(await outdated.run("set", "k", "other")).toMatch(/^-/);
});

test("recovery: a node that missed one does not take an empty log for a fork", async () => {
  const lost = new TestCluster();
  const first = await lost.open("a");
  await first.run("set", "k", "v");
  await (await lost.open("b")).node.close();
  await first.node.close();
  await lost.storage.connect().recovery.close();
  const chosen = await lost.start("a");
  await recover(chosen, { from: "a" });
  await chosen.node.joined;
  await chosen.node.close();
  // etcd is lost again, and the leader publishes its document before it notices.
  const cluster = new TestCluster();
  await cluster.storage.connect().createKeyring((await lost.storage.connect().keyring())!);
  for (const [name, disk] of lost.disks) cluster.disks.set(name, disk);
  const outdated = closing(await cluster.start("b"));
  expect(outdated.node.status().writesRefused).toContain("LOG_LOST");
  expect((await recover(outdated, { nodes: 1 })).phase).toBe("done");
  await outdated.node.joined;
  expect(await outdated.run("get", "k")).toBe("$1\r\nv\r\n");
});

test("recovery: keys whose entries are lost give way to new keys with the same ids", async () => {
  const lost = new TestCluster();
  const killed = [await lost.open("a", rareFlushes), await lost.open("b", rareFlushes)];
  await inStep(killed);
  for (const { node } of killed) await node.checkpoint();
  // A rotation omits its flush while flushes are failing.
  const failing = vi.spyOn(Flusher.prototype, "flushIfPossible").mockResolvedValue();
  const { keyId } = await killed[0].node.keys.rotate(fresh(), "storage", 0);
  await inStep(killed);
  // The follower's manifest is now signed with the key that will be lost.
  await killed[1].node.keys.registerWriter(fresh());
  await Promise.all(killed.map((one) => lost.kill(one)));
  failing.mockRestore();
  const cluster = new TestCluster();
  cluster.group.truncates = false;
  for (const [name, disk] of lost.disks) cluster.disks.set(name, disk);
  const chosen = closing(await cluster.start("a"));
  await recover(chosen, { from: "a" });
  await chosen.node.joined;
  expect(await chosen.node.keys.rotate(fresh(), "log", 0)).toMatchObject({ keyId });
  await chosen.run("set", "k", "v");
  const other = closing(await cluster.open("b"));
  expect(await other.run("get", "k")).toBe("$1\r\nv\r\n");
  expect(other.node.keys.keyring().active.log).toBe(keyId);
});

test("recovery: it is not done until the node can flush, however long that takes", async () => {
  const cluster = new TestCluster();
  const { group } = cluster;
  await (await cluster.open("a")).node.close();
  await cluster.storage.connect().recovery.close();
  let skippedMs = 0;
  const clock = { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + skippedMs };
  const { node } = closing(await cluster.start("a", {}, { clock }));
  const request = { id: fresh(), nodes: 1, from: "" };
  const step = async () => (await node.cluster?.recover(request))?.phase;
  // The node wins the election, but its registration does not reach the log.
  group.attempted = () => {
    group.answers = false;
  };
  await until(async () => (await step()) === "starting");
  await until(() => !group.answers);
  const elected = await step();
  skippedMs = 120_000;
  const later = await step();
  group.attempted = () => {};
  group.answers = true;
  group.changed();
  expect([elected, later]).toEqual(["starting", "starting"]);
  await until(async () => (await step()) === "done");
  await node.close();
  expect(node.status().durableIndex).toBe(group.last);
});

test("recovery: a node that is stopped during its takeover stores the whole log", async () => {
  const cluster = new TestCluster();
  const { group } = cluster;
  await (await cluster.open("a")).node.close();
  await cluster.storage.connect().recovery.close();
  const started = closing(await cluster.start("a"));
  group.attempted = () => {
    group.answers = false;
  };
  await recover(started, {}, ({ phase }) => phase === "starting");
  await until(() => !group.answers);
  const closed = started.node.close();
  await expect(started.node.joined).rejects.toMatchObject({ code: "NODE_STOPPING" });
  await systemScheduler.yieldNow();
  group.attempted = () => {};
  group.answers = true;
  group.changed();
  await closed;
  expect(started.node.status().durableIndex).toBe(group.last);
});

/** Runs one of two founders for a simulated minute. @returns true if it has created a database. */
async function founds(prepare: (storage: SharedStorage) => void, isOtherRunning = true) {
  const storage = new SharedStorage(systemScheduler);
  const { recovery } = storage.connect();
  await recovery.offer("other");
  prepare(storage);
  let nowMs = 0;
  let hasCreated = false;
  const delay = async (): Promise<void> => {
    nowMs += 1000;
    if (isOtherRunning) await recovery.offer("other");
  };
  await awaitDocument({
    recovery,
    directory: null,
    peerAddress: "own",
    founders: 2,
    objection: null,
    async create() {
      hasCreated = true;
      return { document: Buffer.of(1), entry: Buffer.of(1) };
    },
    clock: { ...systemClock, monotonicMs: () => nowMs },
    scheduler: { ...systemScheduler, delay },
    alarm: () => {},
    stopping: () => nowMs > 60_000,
  }).catch((error) => expect(error).toMatchObject({ code: "NODE_STOPPING" }));
  return hasCreated;
}

test("founding: a database is created only while all founders are running", async () => {
  expect(await founds(() => {})).toBe(true);
  // The offer of a founder that has died stays in etcd.
  expect(await founds(() => {}, false)).toBe(false);
});

test("founding: nothing is created where etcd or the directory shows earlier data", async () => {
  const creates = async (seen: object, more = {}): Promise<boolean> => {
    let rounds = 0;
    const recovery = {
      inspect: async () => ({ document: null, ...seen }),
      offer: async () => new Map([["own", rounds]]),
      found: vi.fn(),
    };
    const deps = {
      recovery,
      directory: null,
      founders: 1,
      objection: null,
      create: async () => ({}),
      clock: systemClock,
      scheduler: systemScheduler,
      alarm: () => {},
      stopping: () => ++rounds > 3,
    };
    await expect(awaitDocument({ ...deps, ...more } as never)).rejects.toThrow("NODE_STOPPING");
    return recovery.found.mock.calls.length > 0;
  };
  expect(await creates({})).toBe(true);
  for (const sign of ["isLost", "hasEntries", "hasMembers"])
    expect(await creates({ [sign]: true }), sign).toBe(false);
  const directory = { inspect: async () => ({ foreignMembers: [], document: Buffer.of(1) }) };
  for (const more of [{ objection: "emptied" }, { founders: undefined }, { directory }])
    expect(await creates({}, more)).toBe(false);
});

test("recovery: a node refuses an order for another closure or position", async () => {
  const { replica } = (await openPair()).follower;
  const checkBackup = () => Promise.reject(new Error("backup"));
  const waiting = new Waiting(replica, {} as never, checkBackup, {} as never);
  waiting.settledIn = "closure";
  const { position } = replica;
  const order = { closure: "closure", position, generation: 1, ignoresBackup: false };
  await expect(waiting.adopt(order)).rejects.toThrow("backup");
  const changes = [
    { closure: "other" },
    { position: { ...position, index: position.index - 1 } },
    { position: { ...position, session: "0".repeat(16) } },
  ];
  for (const change of changes)
    await expect(waiting.adopt({ ...order, ...change })).rejects.toThrow("RECOVERY_INTERRUPTED");
});
