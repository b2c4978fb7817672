// Goal: the backup contains every write, is consistent at each step, and never stalls the node or
// fills its disk.
// Method: in-memory nodes write to a destination with injected faults, and `examine` reads the
// result.
// @module-tag virtual-time
// @module-tag slow

import { expect, test } from "vitest";
import { objectName, parseObjectName, recordName } from "../../formats/backup/names.ts";
import type { Part } from "../../formats/backup/part.ts";
import { fresh, type TestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { sized } from "../../platform/testing/sized.ts";
import { until } from "../../platform/testing/wait.ts";
import { examine, timelinesIn } from "./testing/examine.ts";
import {
  backupOf,
  caughtUp,
  eventsOf,
  examineOnly,
  kekNamed,
  movableClock,
  openWithBackup,
  replicaOf,
  statusOf,
} from "./testing/rig.ts";

async function write({ run }: TestNode, name: string, count = 5, bytes = 10): Promise<string[]> {
  const keys = Array.from({ length: count }, (_, nth) => `<${name}-${nth}>`);
  for (const key of keys) expect(await run("SET", key, "v".repeat(bytes))).toBe("+OK\r\n");
  return keys;
}

const missingIn = (text: string, keys: string[]) => keys.filter((key) => !text.includes(key));
const namesOf = ({ objects }: MemoryObjects, kind: string): string[] =>
  [...objects.keys()].filter((name) => parseObjectName(name)?.kind === kind);

test("backup: has every entry across rotations, and no plaintext", { tags: "slow" }, async () => {
  const destination = new MemoryObjects();
  const node = await openWithBackup(new MemoryDisk(), destination);
  const keys = await write(node, "first");
  for (const purpose of ["log", "storage"] as const) {
    await node.node.rotate(purpose);
    keys.push(...(await write(node, purpose)));
  }
  await node.node.keys.registerWriter(fresh());
  keys.push(...(await write(node, "large", 6, 900_000)), ...(await write(node, "last")));
  await node.node.close();
  expect(missingIn((await examineOnly(destination.objects)).text, keys)).toEqual([]);
  expect([...destination.objects.values()].filter((one) => one.includes("<first"))).toEqual([]);
  expect(node.alarms).toEqual([]);
});

test("backup: catches up from the log after crashes with a dead destination", {
  tags: "slow",
}, async () => {
  const destination = new MemoryObjects();
  let disk = new MemoryDisk();
  const keys: string[] = [];
  for (const round of [0, 1, 2]) {
    const own = new MemoryObjects(destination.objects);
    own.fault = () => (round === 0 ? null : "down");
    const node = await openWithBackup(disk, own, { valueBytesMax: 8 << 20 });
    if (round === 0) await caughtUp(node);
    own.fault = () => "down";
    keys.push(...(await write(node, `round${round}`, 30, 3000)));
    if (round === 1) await node.node.rotate("log");
    keys.push(...(await write(node, `large${round}`, 1, round * 1_200_000)));
    await node.node.checkpoint();
    disk = disk.fork({ kind: "kept" });
    void node.node.close();
  }
  const node = await openWithBackup(disk, destination, { valueBytesMax: 8 << 20 });
  await caughtUp(node);
  const { text, base } = await examineOnly(destination.objects);
  expect([missingIn(text, keys), base?.gaps, node.alarms]).toEqual([[], [], []]);
  expect(namesOf(destination, "entries").length).toBeGreaterThan(1);
  await until(() => node.node.status().log.bytes < 1 << 20);
});

test("backup: lost answers and failures only delay it", async () => {
  const destination = new MemoryObjects();
  const node = await openWithBackup(new MemoryDisk(), destination);
  let calls = 0;
  destination.fault = (call) =>
    call === "create" ? ([null, "lost", null, "down", null] as const)[calls++ % 5] : null;
  const keys = await write(node, "before");
  await backupOf(node).takeBase();
  keys.push(...(await write(node, "after")));
  await caughtUp(node);
  const { text, base } = await examineOnly(destination.objects);
  expect([missingIn(text, keys), base?.bases.length]).toEqual([[], 2]);
  expect(statusOf(node).failures).toBeGreaterThan(0);
});

test.each(["dead", "hanging"])(
  "backup: a %s destination costs a gap, not the disk",
  { tags: "slow" },
  async (how) => {
    const destination = new MemoryObjects();
    const { clock, pass } = movableClock();
    const disk = new MemoryDisk();
    const node = await openWithBackup(disk, destination, { backupHold: 1 << 20 }, { clock });
    await caughtUp(node);
    const repaired = Promise.withResolvers<null>();
    let calls = 0;
    destination.fault = () => {
      calls++;
      return how === "dead" ? "down" : repaired.promise;
    };
    await write(node, "held", 20, 10_000);
    await node.node.checkpoint();
    await until(() => calls > 0);
    expect(node.node.status().log.first).toBeLessThanOrEqual(statusOf(node).shippedIndex + 1);
    pass(5000);
    // More than the copies in memory can take.
    for (let round = 0; round < 20; round++) await write(node, "lost", 1, 1_000_000);
    await until(() => node.node.status().log.bytes < 2 << 20);
    pass(5000);
    await until(() => eventsOf(node).includes("backup-failed"));
    expect(statusOf(node)).toMatchObject({ problem: expect.stringMatching(/DESTIN|BEHIND/) });
    expect(statusOf(node).lagMs).toBeGreaterThan(10_000);
    destination.fault = () => null;
    repaired.resolve(null);
    await until(() => statusOf(node).gaps === 1);
    const keys = await write(node, "later");
    await caughtUp(node);
    const { text, base } = await examineOnly(destination.objects);
    expect([missingIn(text, ["<held-19>", ...keys]), base?.gaps.length]).toEqual([[], 1]);
    expect(eventsOf(node)).toEqual(expect.arrayContaining(["backup-hold-ended", "backup-gap"]));
    await until(() => statusOf(node).problem === "");
    expect(disk.list("/data/snapshot")).toEqual([]);
  },
);

test("backup: a base uploads only new segments, and those that have disappeared", async () => {
  const destination = new MemoryObjects();
  const node = await openWithBackup(new MemoryDisk(), destination);
  const backup = backupOf(node);
  await write(node, "old", 40, 10_000);
  await backup.takeBase();
  const parts = namesOf(destination, "data");
  const { uploadedBytes } = statusOf(node);
  await backup.takeBase();
  expect(statusOf(node).uploadedBytes - uploadedBytes).toBeLessThan(100_000);
  for (const name of parts) destination.objects.delete(name);
  await backup.prune(Number.POSITIVE_INFINITY);
  expect((await examineOnly(destination.objects)).base?.bases).toHaveLength(1);
  expect(eventsOf(node)).toEqual(["backup-damaged"]);
});

test("backup: continues after a kill at any step of uploading and pruning", {
  tags: "slow",
}, async () => {
  const destination = new MemoryObjects();
  const disk = new MemoryDisk();
  const steps: { objects: Map<string, Buffer>; disk: MemoryDisk | null }[] = [];
  destination.fault = (call) => {
    const isRestarted = steps.length % sized(3, 1) === 0;
    if (call === "create" || call === "delete")
      steps.push({
        objects: new Map(destination.objects),
        disk: isRestarted ? disk.fork({ kind: "kept" }) : null,
      });
    return null;
  };
  const node = await openWithBackup(disk, destination);
  await write(node, "first");
  const { timeMs } = await backupOf(node).takeBase();
  await write(node, "second");
  await backupOf(node).prune(timeMs);
  await node.node.close();
  const restart = async ({ objects, disk }: (typeof steps)[0]): Promise<void> => {
    if (timelinesIn(objects).length > 0) await examineOnly(objects);
    if (disk === null) return;
    const again = await openWithBackup(disk, new MemoryObjects(objects));
    await backupOf(again).prune(Number.POSITIVE_INFINITY);
    await again.node.close();
    const { base } = await examineOnly(objects);
    const names = [...objects.keys()].map(parseObjectName);
    const writerEpochs = names.flatMap((one) => (one?.kind === "keys" ? one.writerEpoch : []));
    expect(
      writerEpochs.filter((writerEpoch) => writerEpoch < (base?.bases[0].writerEpoch ?? 0)),
    ).toEqual([]);
    expect([again.alarms, disk.list("/data/snapshot")]).toEqual([[], []]);
  };
  await Promise.all(steps.map(restart));
  expect(steps.length).toBeGreaterThan(20);
});

test("backup: keeps the period of --backup-keep, and nothing that it does not need", async () => {
  const destination = new MemoryObjects();
  const { clock, pass } = movableClock();
  const options = { backupKeepMs: 400_000 };
  const node = await openWithBackup(new MemoryDisk(), destination, options, { clock });
  for (let round = 0; round < 7; round++) {
    await write(node, "same", 10, 10_000);
    await caughtUp(node);
    const { baseMs } = statusOf(node);
    pass(110_000);
    await until(() => statusOf(node).baseMs > baseMs);
  }
  const { oldestMs, baseMs } = statusOf(node);
  expect(baseMs - oldestMs).toBeGreaterThanOrEqual(400_000);
  expect(baseMs - oldestMs).toBeLessThan(550_000);
  await backupOf(node).prune(Number.POSITIVE_INFINITY);
  await node.node.close();
  const { base } = await examineOnly(destination.objects);
  expect(namesOf(destination, "data")).toHaveLength(
    base?.segments.flatMap(({ parts }) => parts).length ?? 0,
  );
  expect([namesOf(destination, "keys").length, node.alarms]).toEqual([1, []]);
});

test("backup: pruning keeps the asked time, and an idle node keeps nothing before it", async () => {
  const node = await openWithBackup(new MemoryDisk(), new MemoryObjects());
  await write(node, "first");
  const { timeMs } = await backupOf(node).takeBase();
  await until(() => Date.now() > timeMs + 1);
  await write(node, "second");
  expect(await backupOf(node).prune(timeMs + 1)).toMatchObject({ oldestMs: timeMs, bases: 2 });
  const nowMs = Date.now();
  await until(() => Date.now() > nowMs);
  expect(await backupOf(node).prune(nowMs)).toMatchObject({ oldestMs: nowMs, bases: 1 });
  await backupOf(node).takeBase();
  expect(await backupOf(node).prune(nowMs)).toMatchObject({ oldestMs: nowMs, bases: 1 });
});

test("backup: a full destination can be pruned", async () => {
  const destination = new MemoryObjects();
  const node = await openWithBackup(new MemoryDisk(), destination);
  await write(node, "first");
  await backupOf(node).takeBase();
  await caughtUp(node);
  let deletions = 0;
  destination.fault = (call) => {
    if (call === "delete") deletions++;
    return call === "create" && deletions < 3 ? "full" : null;
  };
  await write(node, "second");
  await until(() => statusOf(node).failures > 0);
  expect(await backupOf(node).prune(Number.POSITIVE_INFINITY)).toMatchObject({ bases: 1 });
  await examineOnly(destination.objects);
});

test("backup: leaves the last space of the data's own volume alone", async () => {
  const destination = new MemoryObjects();
  destination.room = { freeBytes: 0, volumeBytes: 0, sameVolume: true };
  const disk = new MemoryDisk();
  const node = await openWithBackup(disk, destination);
  await caughtUp(node);
  const { freeBytes } = disk;
  disk.freeBytes = () => 1.5 * node.node.metrics().disk.reserveBytes;
  await until(async () => {
    await write(node, "short", 1);
    return statusOf(node).failures > 0;
  });
  const { size } = destination.objects;
  await write(node, "short");
  const { failures } = statusOf(node);
  await until(() => statusOf(node).failures > failures);
  expect(destination.objects.size).toBe(size);
  disk.freeBytes = freeBytes;
  await caughtUp(node);
});

test("backup: a write waits less than a second for its upload", async () => {
  let nowMs = Date.now();
  const clock = { nowMs: () => nowMs, monotonicMs: () => nowMs, sinceBootMs: () => nowMs };
  const destination = new MemoryObjects();
  const options = { backupIntervalMs: undefined };
  const node = await openWithBackup(new MemoryDisk(), destination, options, { clock });
  for (let round = 0; round < 3; round++) {
    const keys = await write(node, `round${round}`);
    nowMs += 900;
    await caughtUp(node);
    expect(missingIn((await examineOnly(destination.objects)).text, keys)).toEqual([]);
  }
});

test("backup: a running node notices that its objects were deleted", async () => {
  const destination = new MemoryObjects();
  const { clock, pass } = movableClock();
  const node = await openWithBackup(new MemoryDisk(), destination, {}, { clock });
  await caughtUp(node);
  await backupOf(node).takeBase();
  const alarmed = (event: string) => () => {
    pass(500);
    return eventsOf(node).includes(event);
  };
  destination.objects.delete(namesOf(destination, "keys").sort()[0]);
  await until(alarmed("backup-damaged"));
  await backupOf(node).takeBase();
  await caughtUp(node);
  await examineOnly(new Map(destination.objects));
  const { timeline } = statusOf(node);
  destination.objects.clear();
  await until(alarmed("backup-new-timeline"));
  await caughtUp(node);
  expect(statusOf(node).timeline).not.toBe(timeline);
  const next = { group: 0, timeline: statusOf(node).timeline };
  expect((await examine(destination.objects, next, kekNamed("test:a"))).base).not.toBeNull();
});

test("backup: a node that refuses writes starts no writer epoch, and resumes later", async () => {
  const destination = new MemoryObjects();
  const disk = new MemoryDisk();
  await (await openWithBackup(disk, destination)).node.close();
  const { size } = destination.objects;
  const { clock, pass } = movableClock();
  const dayMs = 86_400_000;
  pass(40 * dayMs);
  const node = await openWithBackup(disk, destination, {}, { clock });
  await until(() => statusOf(node).problem.includes("NODE_CLOCK_AHEAD"));
  expect(destination.objects.size).toBe(size);
  replicaOf(node).node.settings.set("clock", "trusted");
  await caughtUp(node);
});

test("backup: a dead destination does not fill a small disk", { tags: "slow" }, async () => {
  const destination = new MemoryObjects();
  const disk = new MemoryDisk();
  disk.capacityBytes = 8 << 20;
  const node = await openWithBackup(disk, destination);
  await caughtUp(node);
  destination.fault = () => "down";
  for (let round = 0; round < 100; round++) {
    // As a connection does.
    await until(() => !node.node.engine.busy);
    await write(node, "same", 1, 100_000);
  }
  expect(eventsOf(node)).not.toContain("disk-full");
  destination.fault = () => null;
  await caughtUp(node);
  await examineOnly(destination.objects);
});

test("backup: reading a base back detects any corrupted object that it needs", async () => {
  const destination = new MemoryObjects();
  const node = await openWithBackup(new MemoryDisk(), destination);
  await write(node, "first");
  const base = await backupOf(node).takeBase();
  await backupOf(node).readBack(base);
  const [timeline] = timelinesIn(destination.objects);
  const part = (await examineOnly(new Map(destination.objects))).base?.segments[0].parts[0];
  const records = [base.writerEpoch, base.record].map((number) => recordName(timeline, number));
  for (const name of [...records, objectName(timeline, "data", part as Part)]) {
    const object = destination.objects.get(name) as Buffer;
    object[object.length - 1] ^= 1;
    await expect(backupOf(node).readBack(base), name).rejects.toThrow("BACKUP_OBJECT_");
    object[object.length - 1] ^= 1;
  }
});

test("backup: a destination that accepts uploads but refuses reads is reported", async () => {
  const destination = new MemoryObjects();
  const { clock, pass } = movableClock();
  const node = await openWithBackup(new MemoryDisk(), destination, {}, { clock });
  await caughtUp(node);
  destination.fault = (call) => (call === "get" ? "refused" : null);
  await until(() => {
    pass(10_000);
    return eventsOf(node).includes("backup-unreadable");
  });
  expect(eventsOf(node)).not.toContain("backup-damaged");
});
