// Goal: neither a recovery nor a clean stop silently leaves acknowledged writes behind.
// Method: clusters in memory with a backup, which lose etcd and their newest node, or which stop.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test } from "vitest";
import { leaderOf, recover, TestCluster, untilWaiting } from "../../cluster/testing/nodes.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import type { NodeDeps } from "../open.ts";
import type { TestNode } from "../testing/harness.ts";
import { addTimelines, limitUnwraps } from "./testing/rate-limit.ts";
import { BackupRig, shipped } from "./testing/rig.ts";

/** Starts a node with an empty etcd. */
async function survivor(rig: BackupRig, name: string, disk: MemoryDisk, deps: NodeDeps = rig.deps) {
  const cluster = new TestCluster();
  cluster.disks.set(name, disk);
  const started = await cluster.start(name, rig.options, deps);
  onTestFinished(() => started.node.close());
  return started;
}

/** @param isEarly - True: the old node has stopped before the group had a backup. */
async function twoDisks(isEarly = false) {
  const objects = new MemoryObjects();
  const rig = new BackupRig(objects);
  const cluster = new TestCluster();
  const { destination: _, ...withoutBackup } = rig.deps;
  let leader = await cluster.open("new", rig.options, isEarly ? withoutBackup : rig.deps);
  await leader.run("set", "k", "1");
  if (!isEarly) await shipped(leader);
  await (await cluster.open("old", rig.options, rig.deps)).node.close();
  await leader.node.close();
  leader = await cluster.open("new", rig.options, rig.deps);
  await leader.run("set", "k", "2");
  await leader.node.close();
  const diskOf = (name: string) => cluster.disks.get(name) as MemoryDisk;
  return { objects, rig, withoutBackup, diskOf };
}

test.for([false, true])(
  "recovery: it refuses data older than the backup (%s)",
  { tags: "slow" },
  async (isEarly) => {
    const { rig, diskOf } = await twoDisks(isEarly);
    const old = await survivor(rig, "old", diskOf("old"));
    await expect(recover(old, {})).rejects.toThrow("RECOVERY_BACKUP_AHEAD");
    await expect(recover(old, { from: "old" })).rejects.toThrow("RECOVERY_BACKUP_AHEAD");
    expect((await recover(old, { ignoresBackup: true })).phase).toBe("done");
    await old.node.joined;
    expect(await old.run("get", "k")).toBe("$1\r\n1\r\n");
    await shipped(old);
    await old.node.close();
    // The timeline that was given up stays, and does not stop the next recovery.
    expect(await rig.objects.folders("0/")).toHaveLength(2);
    expect((await recover(await survivor(rig, "old", diskOf("old")), {})).phase).toBe("done");
  },
);

test("recovery: a node that has lost its keyring file still notices a newer timeline", {
  tags: "slow",
}, async () => {
  const { rig, diskOf } = await twoDisks(true);
  diskOf("old").unlink("/data/encryption/keys.json");
  const old = await survivor(rig, "old", diskOf("old"));
  await expect(recover(old, {})).rejects.toThrow("RECOVERY_BACKUP_AHEAD");
  expect((await recover(old, { ignoresBackup: true })).phase).toBe("done");
});

test("recovery: it needs to read the backup, and ignores the timelines of copies", {
  tags: "slow",
}, async () => {
  const { objects, rig, withoutBackup, diskOf } = await twoDisks();
  const copy = await rig.open(await rig.restore());
  await copy.node.close();
  const forgetful = await survivor(rig, "new", diskOf("new"), withoutBackup);
  await expect(recover(forgetful, {})).rejects.toThrow(/BACKUP_UNCHECKED.*without --backup/);
  await forgetful.node.close();
  const newest = await survivor(rig, "new", diskOf("new"));
  objects.fault = () => "down";
  await expect(recover(newest, {})).rejects.toThrow("RECOVERY_BACKUP_UNCHECKED");
  objects.fault = () => null;
  const stored = new Map(objects.objects);
  objects.objects.clear();
  await expect(recover(newest, {})).rejects.toThrow(/BACKUP_UNCHECKED.*no timeline/);
  for (const [name, bytes] of stored) objects.objects.set(name, bytes);
  expect((await recover(newest, {})).phase).toBe("done");
});

test("recovery: it reads more timelines than a key service's rate limit allows", async () => {
  const { rig, diskOf } = await twoDisks();
  await addTimelines(rig, 6);
  const newest = await survivor(rig, "new", diskOf("new"));
  using _limit = limitUnwraps(5);
  expect((await recover(newest, {})).phase).toBe("done");
});

const endings: Record<string, (leader: TestNode) => Promise<unknown> | undefined> = {
  "steps aside": ({ node }) => node.cluster?.stepAside(),
  "fails over": ({ node }) => node.cluster?.resign(),
  closes: ({ node }) => node.close(),
};

test.for(Object.keys(endings))("stop: a leader that %s uploads its last writes", async (how) => {
  const rig = new BackupRig(new MemoryObjects());
  const cluster = new TestCluster();
  const leader = await cluster.open("a", { ...rig.options, backupIntervalMs: 60_000 }, rig.deps);
  await leader.node.takeBase();
  // No other node takes over, because all of them are stopping.
  cluster.group.mayLead = () => false;
  let acknowledged = 0;
  const writing = (async () => {
    while ((await leader.run("incr", "k").catch(() => "")).startsWith(":")) acknowledged++;
  })();
  await until(() => acknowledged > 10);
  await endings[how](leader);
  await leader.node.close();
  await writing;
  const found = await rig.restored({}, (one) => one.run("incrby", "k", "0"));
  expect(found).toBe(`:${acknowledged}\r\n`);
});

test("stop: a leader without a majority stops, and completes its backup", {
  tags: "slow",
}, async () => {
  const rig = new BackupRig(new MemoryObjects());
  const cluster = new TestCluster();
  const leader = await cluster.open("a", { ...rig.options, backupIntervalMs: 60_000 }, rig.deps);
  await leader.node.takeBase();
  await leader.run("set", "k", "acknowledged");
  let appended = 0;
  const silent = { append: () => appended++, resign: () => new Promise(() => {}) };
  Object.assign(cluster.group.leader as object, silent);
  void leader.run("set", "k", "unknown").catch(() => {});
  await until(() => appended > 0);
  await leader.node.cluster?.stepAside();
  await leader.node.close();
  expect(leader.alarms.join()).not.toContain("BACKUP_INCOMPLETE");
  expect(await rig.restored({}, (one) => one.run("get", "k"))).toContain("acknowledged");
});

test("stop: a new leader without a majority soon gives up on beginning its backup", async () => {
  const rig = new BackupRig(new MemoryObjects());
  const cluster = new TestCluster();
  const first = await cluster.open("a", rig.options, rig.deps);
  const next = await cluster.open("b", rig.options, rig.deps);
  await shipped(first);
  const log = [...cluster.group.members].find(({ self }) => self.nodeId === "b") as object;
  Object.assign(log, { barrier: () => new Promise(() => {}) });
  await first.node.close();
  await until(() => next.node.status().backup?.state === "starting");
  Object.assign(log, { isRenewed: false });
  const beganMs = Date.now();
  await next.node.cluster?.stepAside();
  expect(Date.now() - beganMs).toBeLessThan(4500);
  expect(next.alarms.join()).toContain("BACKUP_INCOMPLETE");
});

test.each([
  ["long while etcd answers", true, 8000, 10_000],
  ["briefly while etcd is silent", false, 4000, 5000],
])("stop: a leader waits for a slow upload %s", async (_, isRenewed, fromMs, toMs) => {
  const objects = new MemoryObjects();
  const rig = new BackupRig(objects);
  const cluster = new TestCluster();
  const leader = await cluster.open("a", rig.options, rig.deps);
  await shipped(leader);
  const outage = Promise.withResolvers<null>();
  objects.fault = () => outage.promise;
  await leader.run("set", "k", "v");
  Object.assign(cluster.group.leader as object, { isRenewed });
  const beganMs = Date.now();
  await leader.node.cluster?.stepAside();
  expect(Date.now() - beganMs).toSatisfy((ms: number) => ms >= fromMs && ms < toMs);
  outage.resolve(null);
});

test("stop: a node says so if the backup lacks its last writes", async () => {
  const objects = new MemoryObjects();
  const single = await new BackupRig(objects).open(new MemoryDisk());
  await shipped(single);
  objects.fault = () => "down";
  await single.run("set", "k", "v");
  await single.node.close();
  expect(single.alarms.join()).toContain("BACKUP_INCOMPLETE");
});

/** A group whose etcd is as it was when the node `old` stopped. The backup has a later write. */
async function restoredEtcd() {
  const objects = new MemoryObjects();
  const rig = new BackupRig(objects);
  const cluster = new TestCluster();
  const start = async (name: string, backupRequired = false) => {
    const started = await cluster.start(name, { ...rig.options, backupRequired }, rig.deps);
    onTestFinished(() => started.node.close());
    return started;
  };
  const leader = await start("new");
  await leader.run("set", "k", "1");
  await shipped(leader);
  await (await start("old")).node.close();
  const { first, entries } = cluster.group;
  const copy = { first, entries: [...entries] };
  await leader.run("set", "k", "2");
  await shipped(leader);
  await leader.node.close();
  Object.assign(cluster.group, copy);
  await pause(60_000);
  return { objects, start };
}

test("restored etcd: a node that is behind the backup waits for one that is not", async () => {
  const { objects, start } = await restoredEtcd();
  const old = await start("old");
  expect(old.node.status().writesRefused).toMatch(/LOG_LOST.*etcd may have been restored/);
  await expect(recover(old, {})).rejects.toThrow("RECOVERY_BACKUP_AHEAD");
  const newest = await start("new");
  // The old node has registered a session, so the operator has to name the history.
  expect((await recover(newest, { nodes: 2, from: "new" })).phase).toBe("done");
  await newest.node.joined;
  expect(await newest.run("get", "k")).toBe("$1\r\n2\r\n");
  expect(await objects.folders("0/")).toHaveLength(1);
});

test("restored etcd: the group stops once it can read the backup, until a recovery", async () => {
  const { objects, start } = await restoredEtcd();
  objects.fault = () => "down";
  const old = await start("old");
  await old.node.joined;
  objects.fault = () => null;
  await untilWaiting([old], "LOG_LOST");
  expect((await recover(old, { ignoresBackup: true })).phase).toBe("done");
  await leaderOf([old]);
  await old.run("set", "k", "3");
  await shipped(old);
  expect(await objects.folders("0/")).toHaveLength(2);
});

test("restored etcd: a recovery does not need a backup that is required to start", async () => {
  const { objects, start } = await restoredEtcd();
  const old = await start("old", true);
  await recover(old, { ignoresBackup: true });
  await old.node.joined;
  objects.fault = () => "down";
  await recover(old, { from: "old", ignoresBackup: true });
  await leaderOf([old]);
  expect(old.alarms.join()).not.toContain("rejoin-failed");
});
