// Goal: a timeline has one history. An outdated copy is rejected, a failover never is, and clones
// diverge onto separate timelines.
// @module-tag virtual-time
// @module-tag slow

import { expect, onTestFinished, test, vi } from "vitest";
import type { LogIndex } from "../../base/brand.ts";
import { closeAll, inStep, leaderOf, TestCluster } from "../../cluster/testing/nodes.ts";
import { BackupRig } from "../../node/restore/testing/rig.ts";
import { openTestNode, type TestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import type { OpenedRecord } from "../read/timeline.ts";
import { examine, timelinesIn } from "./testing/examine.ts";
import {
  backupDeps,
  backupOptions,
  caughtUp,
  eventsOf,
  examineOnly,
  kekNamed,
  openKek,
  openWithBackup,
  replicaOf,
  statusOf,
} from "./testing/rig.ts";

const ahead = { code: "BACKUP_AHEAD" };

/** A stopped node with a backup, and a copy of its disk. */
async function stopped() {
  const destination = new MemoryObjects();
  const disk = new MemoryDisk();
  const { node, run } = await openWithBackup(disk, destination);
  await run("SET", "common", "1");
  await node.close();
  return { destination, disk, copy: disk.fork({ kind: "kept" }) };
}

async function runAlone(disk: MemoryDisk, writes: number): Promise<void> {
  const { node, run } = await openTestNode(disk, backupOptions, { openKek });
  for (let nth = 0; nth < writes; nth++) await run("SET", `alone${nth}`, "v".repeat(5000));
  await node.close();
}

test.each([0, 60])(
  "backup: an old copy with %i own writes is refused",
  { tags: "slow" },
  async (writes) => {
    const { destination, disk, copy } = await stopped();
    const { node, run } = await openWithBackup(disk, destination);
    await run("SET", "newer", "1");
    await node.close();
    if (writes > 0) await runAlone(copy, writes);
    const before = new Map(destination.objects);
    await expect(openWithBackup(copy, destination)).rejects.toMatchObject(ahead);
    expect(destination.objects).toEqual(before);
    const forced = await openWithBackup(copy, destination, { backupNewTimeline: true });
    await caughtUp(forced);
    expect([timelinesIn(destination.objects).length, forced.alarms]).toEqual([2, []]);
    for (const [name, bytes] of before) expect(destination.objects.get(name)).toEqual(bytes);
  },
);

test("backup: a head record that does not match the node's history is not continued", async () => {
  const { destination, disk } = await stopped();
  const [name] = timelinesIn(destination.objects);
  const contentWith = (fields: object) => (head: OpenedRecord) => ({
    ...head,
    content: { ...head.content, ...fields },
  });
  const changes: Record<string, (head: OpenedRecord) => OpenedRecord> = {
    "but the log ends at": contentWith({ lastIndex: 1000 }),
    "another copy of the data": (head) =>
      contentWith({ usedWriterEpoch: head.header.number })(head),
    "another database": (head) => ({
      ...head,
      header: { ...head.header, database: Buffer.alloc(16) },
    }),
    "has different entries": contentWith({ logDigest: Buffer.alloc(32) }),
  };
  for (const [reason, change] of Object.entries(changes)) {
    const objects = new MemoryObjects(new Map(destination.objects));
    const rig = new BackupRig(objects, openKek);
    await rig.reseal(name, await rig.reading((all) => all.of(name).headNumber()), change);
    await expect(openWithBackup(disk.fork({ kind: "kept" }), objects)).rejects.toThrow(reason);
  }
});

test("backup: a timeline whose newest records were deleted is not continued", async () => {
  const { destination, disk } = await stopped();
  const older = new MemoryObjects(new Map(destination.objects));
  const second = await openWithBackup(disk, destination);
  await caughtUp(second);
  await second.node.close();
  const node = await openWithBackup(disk, older);
  await caughtUp(node);
  expect(timelinesIn(older.objects)).toHaveLength(2);
  expect(eventsOf(node)).toEqual(["backup-new-timeline"]);
});

test("backup: the newest copy continues with a gap after a time without backup", {
  tags: "slow",
}, async () => {
  const { destination, disk } = await stopped();
  await runAlone(disk, 60);
  const node = await openWithBackup(disk, destination);
  await caughtUp(node);
  expect((await examineOnly(destination.objects)).base?.gaps).toHaveLength(1);
  expect(eventsOf(node)).toEqual(["backup-gap"]);
});

test("backup: a lost volume is refused, and no database is created", async () => {
  const { destination } = await stopped();
  const empty = new MemoryDisk();
  await expect(openWithBackup(empty, destination)).rejects.toMatchObject(ahead);
  expect(empty.list("/data")).toEqual([]);
  await runAlone(empty, 0);
  await expect(openWithBackup(empty, destination)).rejects.toMatchObject(ahead);
});

test("backup: a dead destination refuses a start only with --backup-required", async () => {
  const { destination, disk } = await stopped();
  destination.fault = () => "down";
  await expect(openWithBackup(disk, destination, { backupRequired: true })).rejects.toMatchObject({
    code: "DESTINATION_UNREACHABLE",
  });
  const node = await openWithBackup(disk, destination);
  expect(await node.run("SET", "later", "1")).toBe("+OK\r\n");
  destination.fault = () => null;
  await caughtUp(node);
  expect((await examineOnly(destination.objects)).text).toContain("later");
});

test("backup: a listing that takes minutes delays a start, but does not prevent it", async () => {
  const { destination, disk } = await stopped();
  const list = destination.list.bind(destination);
  vi.spyOn(destination, "list").mockImplementationOnce(async (prefix, options) => {
    for (let n = 0; n < 100; n++) await pause(1000).then(options?.progressed);
    return list(prefix, options);
  });
  await caughtUp(await openWithBackup(disk, destination, { backupRequired: true }));
});

test("backup: a destination that takes seconds for each request is still checked", async () => {
  const { destination, disk } = await stopped();
  destination.fault = () => pause(2000).then(() => null);
  await openWithBackup(disk, destination, { backupRequired: true });
  destination.fault = () => null;
});

test("backup: an emptied destination gets a new timeline, with an alarm", async () => {
  const { destination, disk } = await stopped();
  destination.objects.clear();
  const node = await openWithBackup(disk, destination);
  await caughtUp(node);
  expect((await examineOnly(destination.objects)).base).not.toBeNull();
  expect(eventsOf(node)).toEqual(["backup-new-timeline"]);
});

test("backup: a killed node that has moved to another host continues its timeline", async () => {
  const { destination, disk } = await stopped();
  const killed = await openWithBackup(disk, destination);
  await caughtUp(killed);
  const remaining = new MemoryObjects(new Map(destination.objects));
  const moved = await openWithBackup(disk.fork({ kind: "kept" }), remaining, {}, { host: "other" });
  await caughtUp(moved);
  expect([statusOf(moved).timeline, moved.alarms]).toEqual([statusOf(killed).timeline, []]);
});

test("backup: a refusal at a foreign destination leaves a node that starts", async () => {
  const { destination, disk } = await stopped();
  await expect(openWithBackup(disk, (await stopped()).destination)).rejects.toMatchObject(ahead);
  const corrected = await openWithBackup(disk, destination);
  await caughtUp(corrected);
  expect([timelinesIn(destination.objects).length, corrected.alarms]).toEqual([1, []]);
});

test("backup: a start without the backup raises an alarm", async () => {
  const { disk } = await stopped();
  const alone = await openTestNode(disk, backupOptions, { openKek });
  expect(eventsOf(alone)).toEqual(["backup-missing"]);
  await alone.node.close();
});

test("backup: two clones end with two whole timelines", async () => {
  const { destination, disk, copy } = await stopped();
  destination.fault = () => "down";
  const clones = [await openWithBackup(disk, destination), await openWithBackup(copy, destination)];
  destination.fault = () => null;
  const timelines = (): string[] => clones.map((clone) => statusOf(clone).timeline);
  await until(() => new Set(timelines()).size === 2);
  for (const [nth, clone] of clones.entries()) {
    await caughtUp(clone);
    await clone.run("SET", `<clone${nth}>`, "1");
    await caughtUp(clone);
  }
  for (const [nth, timeline] of timelines().entries()) {
    const { text } = await examine(destination.objects, { group: 0, timeline }, kekNamed("test:a"));
    expect(text.match(/<clone\d>/g)).toEqual([`<clone${nth}>`]);
  }
  expect(clones.flatMap(eventsOf)).toContain("backup-new-timeline");
});

async function openMembers(cluster: TestCluster, destination: MemoryObjects, names: string[]) {
  const nodes: TestNode[] = [];
  onTestFinished(() => closeAll(nodes));
  for (const name of names)
    nodes.push(await cluster.open(name, backupOptions, backupDeps(destination)));
  return nodes;
}

test("backup: each new leader continues the timeline, also behind a late record", {
  tags: "slow",
}, async () => {
  const destination = new MemoryObjects();
  const cluster = new TestCluster();
  const nodes = await openMembers(cluster, destination, ["a", "b", "c"]);
  await caughtUp(await leaderOf(nodes));
  const keys: string[] = [];
  for (let round = 0; round < 4; round++) {
    const leader = await leaderOf(nodes);
    const late = Promise.withResolvers<null>();
    destination.fault = (call) => (call === "create" ? late.promise : null);
    for (let nth = 0; nth < 5; nth++) {
      keys.push(`<${round}-${nth}>`);
      expect(await leader.run("SET", `<${round}-${nth}>`, "1")).toBe("+OK\r\n");
      for (const { node } of nodes) await node.checkpoint();
    }
    const { last } = cluster.group;
    cluster.depose();
    // The same node may lead again. Each leader begins with a registration.
    await until(() => cluster.group.last > last);
    await leaderOf(nodes);
    destination.fault = () => null;
    late.resolve(null);
    if (round % 2 === 1) await caughtUp(await leaderOf(nodes));
  }
  const { text, base } = await examineOnly(destination.objects);
  expect([keys.filter((key) => !text.includes(key)), base?.gaps]).toEqual([[], []]);
  expect(nodes.flatMap(eventsOf).filter((event) => /timeline|gap/.test(event))).toEqual([]);
  // The time of the entries is ahead after a takeover, and that of the backup is not.
  const leader = await leaderOf(nodes);
  vi.spyOn(replicaOf(leader).clusterRole, "clockFloorMs", "get").mockReturnValue(
    Date.now() + 30_000,
  );
  await leader.run("SET", "ahead", "1");
  await caughtUp(leader);
  expect(statusOf(leader).newestMs).toBeLessThanOrEqual(Date.now());
  await until(() => cluster.group.first > (base?.lastIndex ?? 0) + keys.length);
});

const forgeries: Record<string, (entries: Buffer[]) => void> = {
  modified(entries) {
    const entry = entries[entries.length - 1];
    entry[entry.length - 20] ^= 1;
  },
  replayed(entries) {
    entries[entries.length - 1] = entries[entries.length - 2];
  },
};

test.for(Object.keys(forgeries))(
  "backup: an entry that etcd has %s is not uploaded",
  { tags: "slow" },
  async (how) => {
    const destination = new MemoryObjects();
    const cluster = new TestCluster();
    cluster.group.truncates = false;
    const nodes = await openMembers(cluster, destination, ["a", "b"]);
    const [first, next] = nodes;
    await first.run("SET", "k", "1");
    await caughtUp(first);
    destination.fault = () => "down";
    for (const value of "23") await first.run("SET", "k", value);
    await inStep(nodes);
    // The next leader has no copy of these entries, so it reads them from the log.
    forgeries[how](cluster.group.entries);
    cluster.group.mayLead = (id) => id === "b";
    cluster.depose();
    await leaderOf([next]);
    destination.fault = () => null;
    await caughtUp(next);
    expect((await examineOnly(destination.objects)).base?.gaps).toHaveLength(1);
  },
);

test("backup: the log retains entries that are not uploaded, until etcd runs short", async () => {
  const destination = new MemoryObjects();
  const cluster = new TestCluster();
  const [leader] = await openMembers(cluster, destination, ["a"]);
  await caughtUp(leader);
  destination.fault = () => "down";
  const needed = cluster.group.last + 1;
  for (const value of "123") await leader.run("SET", "k", value);
  await leader.node.checkpoint();
  await cluster.group.leader?.truncate((cluster.group.last + 1) as LogIndex);
  expect(cluster.group.first).toBeLessThanOrEqual(needed);
  Object.assign(cluster.group.leader?.space ?? {}, { retainedShare: 0.8 });
  await until(() => cluster.group.first > needed);
  destination.fault = () => null;
});

test("backup: a new cluster is not founded over a timeline", async () => {
  const { destination } = await stopped();
  const cluster = new TestCluster();
  await expect(openMembers(cluster, destination, ["a"])).rejects.toMatchObject(ahead);
  expect(cluster.storage.document).toBeNull();
});
