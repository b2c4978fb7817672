// Goal: nothing that is done to a copy of a database changes the original or its backup.
// Method: restores, snapshots and detached members run beside their original, with its settings.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test } from "vitest";
import { listTimelines } from "../../backup/read/summary.ts";
import { eventsOf } from "../../backup/write/testing/rig.ts";
import {
  closeAll,
  leaderOf,
  recover,
  TestCluster,
  untilWaiting,
} from "../../cluster/testing/nodes.ts";
import {
  erase,
  eraseNow,
  shiftedClock,
  untilBlocked,
  untilState,
} from "../../key-management/testing/erasing.ts";
import { systemClock } from "../../platform/process/clock.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { convertDirectory } from "../open.ts";
import { smallOptions, type TestNode } from "../testing/harness.ts";
import { BackupRig, shipped } from "./testing/rig.ts";

const timelineOf = ({ node }: TestNode): string => node.status().backup?.timeline ?? "";

function closing(test: TestNode): TestNode {
  onTestFinished(() => test.node.close());
  return test;
}

async function originalAndCopy() {
  const objects = new MemoryObjects();
  const rig = new BackupRig(objects);
  const { shift, clock: shifted } = shiftedClock();
  const step = { ms: 0 };
  const clock = { ...shifted, nowMs: () => shifted.nowMs() + step.ms };
  const original = closing(await rig.open(new MemoryDisk(), {}, { host: "production" }));
  await original.run("set", "customer:1", "old");
  await shipped(original);
  const copy = closing(await rig.open(await rig.restore(), {}, { host: "drill", clock }));
  await shipped(copy);
  return { objects, rig, original, copy, shift, step };
}

test("copies: the operator decides about an erasure of another timeline", {
  tags: "slow",
}, async () => {
  const { rig, original, copy, shift } = await originalAndCopy();
  const own = timelineOf(original);
  const other = timelineOf(copy);
  const id = await erase(copy, "customer:");
  await untilState(copy, id, "expiring");
  const advice = await untilBlocked(copy, id, shift);
  expect(advice).toMatch(/on production .*a running database writes it/);
  expect(advice).not.toContain("backup delete");
  const keys = (apply: string[], ignore: string[]) =>
    rig.restored({ timelines: [own], foreignErasures: { apply, ignore } }, (one) =>
      one.run("dbsize"),
    );
  const named = `FOREIGN_ERASURE.*${other} .restored from timeline ${own}.* on drill .*${id}`;
  await expect(keys([], [])).rejects.toThrow(new RegExp(named));
  expect(await keys([], [other])).toBe(":1\r\n");
  expect(await keys([other], [])).toBe(":0\r\n");
  await expect(keys([other], [other])).rejects.toThrow("CONFIG_INVALID");
  await expect(keys([], [own, other])).rejects.toThrow("CONFIG_INVALID");
});

test("copies: a copy whose data is ahead of its clock sees that the original runs", {
  tags: "slow",
}, async () => {
  const { copy, shift, step } = await originalAndCopy();
  step.ms = 120_000;
  await copy.run("set", "k", "v");
  step.ms = 0;
  const id = await erase(copy, "customer:");
  await untilState(copy, id, "expiring");
  expect(await untilBlocked(copy, id, shift)).toContain("a running database writes it");
});

test("copies: an erasure from before a restore needs no decision, but a later one does", {
  tags: "slow",
}, async () => {
  const rig = new BackupRig(new MemoryObjects());
  const original = closing(await rig.open(new MemoryDisk()));
  await original.run("set", "customer:1", "old");
  await untilState(original, await eraseNow(original, "customer:"), "erased");
  await original.run("set", "customer:1", "new");
  let newest = original;
  for (let restores = 0; restores < 3; restores++) {
    await shipped(newest);
    newest = closing(await rig.open(await rig.restore({ timelines: [timelineOf(newest)] })));
    expect(await newest.run("get", "customer:1")).toBe("$3\r\nnew\r\n");
  }
  await shipped(newest);
  const later = await erase(original, "customer:");
  await untilState(original, later, "expiring");
  await expect(rig.restore({ timelines: [timelineOf(newest)] })).rejects.toThrow(later);
});

test("copies: a timeline that cannot be read may have erasures", { tags: "slow" }, async () => {
  const { objects, rig, original, copy } = await originalAndCopy();
  const other = timelineOf(copy);
  await copy.node.close();
  for (const { name } of await objects.list(`0/${other}/keys/`)) await objects.delete(name);
  const timelines = [timelineOf(original)];
  await expect(rig.restore({ timelines })).rejects.toThrow("RESTORE_FOREIGN_ERASURE");
  await rig.restore({ timelines, foreignErasures: { apply: [], ignore: [other] } });
});

test("copies: the list shows the origin and the writer of each timeline", async () => {
  const { rig, original, copy } = await originalAndCopy();
  const own = timelineOf(original);
  const other = timelineOf(copy);
  await copy.node.close();
  const { timelines } = await rig.reading((all) => listTimelines(all, Date.now()));
  expect(Object.fromEntries(timelines.map((one) => [one.timeline, one]))).toMatchObject({
    [own]: { activity: "live", author: { host: "production", dataDir: "/data", origin: null } },
    [other]: { activity: "stopped", author: { origin: { kind: "restore", timeline: own } } },
  });
});

test("copies: a snapshot of an idle node does not take over its timeline", async () => {
  const rig = new BackupRig(new MemoryObjects());
  const disk = new MemoryDisk();
  const original = closing(await rig.open(disk, {}, { host: "production" }));
  await shipped(original);
  const own = timelineOf(original);
  const clone = (options = {}) => rig.open(disk.fork({ kind: "kept" }), options, { host: "test" });
  await expect(clone().then(closing)).rejects.toThrow(/BACKUP_OF_ORIGINAL.*on production/);
  const beside = closing(await clone({ backupNewTimeline: true }));
  await shipped(beside);
  expect(timelineOf(beside)).not.toBe(own);
  await original.run("set", "k", "v");
  await original.node.close();
  expect([timelineOf(original), original.alarms]).toEqual([own, []]);
  // A directory that has moved continues its timeline.
  const moved = closing(await clone());
  await shipped(moved);
  expect(timelineOf(moved)).toBe(own);
});

async function liveCluster() {
  const rig = new BackupRig(new MemoryObjects());
  const cluster = new TestCluster();
  const live = closing(await cluster.open("live", rig.options, rig.deps));
  await live.run("set", "k", "1");
  await live.node.checkpoint();
  await shipped(live);
  return { rig, cluster, live };
}

type Live = Awaited<ReturnType<typeof liveCluster>>;

const copies: Record<string, (live: Live) => Promise<MemoryDisk>> = {
  restored: ({ rig }) => rig.restore({ cluster: true }),
  "restored and recovered elsewhere": async ({ rig }) => {
    const drill = new TestCluster();
    const disk = await rig.restore({ cluster: true, nodeId: "copy" });
    drill.disks.set("copy", disk);
    const first = await drill.start("copy", rig.options, rig.deps);
    await recover(first, {});
    await first.node.joined;
    const second = await drill.open("second", rig.options, rig.deps);
    await closeAll([second, first]);
    // The documented restore is no attack.
    expect([...first.alarms, ...second.alarms].join()).not.toContain("-refused");
    return disk;
  },
  "detached and attached": async ({ rig, cluster }) => {
    const disk = (cluster.disks.get("live") as MemoryDisk).fork({ kind: "kept" });
    for (const how of ["detach", "attach"] as const)
      await convertDirectory(how, { ...smallOptions, ...rig.options }, { ...rig.deps, disk }, true);
    return disk;
  },
};

test.for(Object.keys(copies))(
  "copies: a member that was %s cannot stop its group",
  { tags: "slow" },
  async (how) => {
    const { rig, cluster, live } = await liveCluster();
    cluster.disks.set("copy", await copies[how]({ rig, cluster, live }));
    const options = { ...rig.options, nodeId: undefined as never };
    const starting = cluster.start("copy", options, rig.deps).then(closing);
    await expect(starting).rejects.toThrow("RECOVERY_OTHER_COPY");
    expect(await live.run("set", "k", "2")).toBe("+OK\r\n");
    expect([[...cluster.storage.nodes.keys()], live.alarms]).toEqual([["live"], []]);
  },
);

/** A raw copy of the member `live`, after a recovery in another etcd and further writes. */
async function recoveredClone({ cluster }: Live): Promise<MemoryDisk> {
  const elsewhere = new TestCluster();
  const disk = (cluster.disks.get("live") as MemoryDisk).fork({ kind: "kept" });
  elsewhere.disks.set("live", disk);
  const rig = new BackupRig(new MemoryObjects());
  const clone = await elsewhere.start("live", rig.options, rig.deps);
  await recover(clone, { ignoresBackup: true });
  await clone.node.joined;
  for (const value of "abcdefghij") await clone.run("set", "k", value);
  await clone.node.close();
  return disk;
}

test.for(["running", "stopped"])(
  "copies: a recovered clone with the etcd of its %s original stops alone",
  async (state) => {
    const { rig, cluster, live } = await liveCluster();
    const other = closing(await cluster.open("other", rig.options, rig.deps));
    const own = cluster.disks.get("live") as MemoryDisk;
    cluster.disks.set("live", await recoveredClone({ rig, cluster, live }));
    await closeAll(state === "running" ? [live] : [other, live]);
    const starting = cluster.start("live", rig.options, rig.deps).then(closing);
    await expect(starting).rejects.toThrow("RECOVERY_NOT_IN_ETCD");
    cluster.disks.set("live", own);
    const returned = closing(await cluster.open("live", rig.options, rig.deps));
    const leader = await leaderOf(state === "running" ? [other, returned] : [returned]);
    expect(await leader.run("incr", "k")).toBe(":2\r\n");
  },
);

test("copies: data of a later recovery continues an earlier log once that is closed", async () => {
  const { rig, cluster, live } = await liveCluster();
  cluster.disks.set("live", await recoveredClone({ rig, cluster, live }));
  await live.node.close();
  await cluster.storage.connect().recovery.close();
  const later = closing(await cluster.start("live", rig.options, rig.deps));
  expect((await recover(later, { ignoresBackup: true })).phase).toBe("done");
  await later.node.joined;
  expect(await later.run("get", "k")).toBe("$1\r\nj\r\n");
});

test("copies: a restored member replaces a closed group, but only on request", async () => {
  const { rig, cluster, live } = await liveCluster();
  await live.node.close();
  await cluster.storage.connect().recovery.close();
  cluster.disks.set("copy", await rig.restore({ cluster: true, nodeId: "copy" }));
  const copy = closing(await cluster.start("copy", rig.options, rig.deps));
  await expect(recover(copy, {})).rejects.toThrow("RECOVERY_OTHER_COPY");
  expect((await recover(copy, { from: "copy" })).phase).toBe("done");
  await copy.node.joined;
  expect(await copy.run("incr", "k")).toBe(":2\r\n");
  await expect(cluster.start("live", rig.options, rig.deps)).rejects.toThrow("OTHER_COPY");
});

test("copies: a restored member that waits in an emptied etcd does not take the root", async () => {
  const { rig, cluster: lost, live } = await liveCluster();
  const emptied = new TestCluster();
  emptied.disks.set("copy", await rig.restore({ cluster: true, nodeId: "copy" }));
  await live.run("set", "k", "2");
  await live.node.close();
  emptied.disks.set("live", lost.disks.get("live") as MemoryDisk);
  const copy = await emptied.start("copy", rig.options, rig.deps);
  await untilWaiting([copy], "LOG_LOST");
  await copy.node.close();
  const real = closing(await emptied.start("live", rig.options, rig.deps));
  await recover(real, {}, ({ phase }) => phase === "starting");
  await real.node.joined;
  expect(await real.run("get", "k")).toBe("$1\r\n2\r\n");
});

test("copies: a clone that recovers in another etcd begins its own timeline", async () => {
  const { rig, cluster, live } = await liveCluster();
  const own = timelineOf(live);
  const elsewhere = new TestCluster();
  elsewhere.disks.set("live", (cluster.disks.get("live") as MemoryDisk).fork({ kind: "kept" }));
  let waitedMs = 0;
  const clock = { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + waitedMs };
  const options = { ...rig.options, recoveryWaitMs: 33_000 };
  // The recovery would refuse if it could see that the original is writing.
  const destination = new MemoryObjects((rig.deps.destination as MemoryObjects).objects);
  destination.fault = () => (eventsOf(clone).includes("log-continued") ? null : "down");
  const clone = closing(
    await elsewhere.start("live", options, { ...rig.deps, clock, destination }),
  );
  await recover(clone, { ignoresBackup: true }, ({ leftMs }) => {
    waitedMs += leftMs;
    return false;
  });
  await clone.node.joined;
  await clone.run("set", "k", "test");
  await shipped(clone);
  expect(timelineOf(clone)).not.toBe(own);
  await live.run("set", "k", "2");
  await shipped(live);
  expect([timelineOf(live), live.alarms]).toEqual([own, []]);
});
