// Goal: no certificate is issued while the backup contains deleted data, old backups are deleted
// exactly when they expire or on request, and an erasure succeeds only once the backup lists it.
// Method: nodes with an in-memory destination, and clocks that the tests advance.
// @module-tag virtual-time
// @module-tag slow

import { expect, test, vi } from "vitest";
import {
  backupOf,
  caughtUp,
  examineOnly,
  openWithBackup,
  replicaOf,
  statusOf,
} from "../../backup/write/testing/rig.ts";
import { decodeKeyObject, encodeKeyObject } from "../../formats/backup/key.ts";
import { objectName } from "../../formats/backup/names.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { sized } from "../../platform/testing/sized.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import {
  certified,
  erase,
  eraseNow,
  shiftedClock,
  untilBlocked,
  untilState,
} from "../testing/erasing.ts";
import { OldBackups } from "./backups.ts";

const minuteMs = 60_000;

async function begin(backupKeepMs = 30 * minuteMs) {
  const objects = new MemoryObjects();
  const disk = new MemoryDisk();
  const { shift, clock } = shiftedClock();
  const node = await openWithBackup(disk, objects, { backupKeepMs }, { clock });
  await node.run("set", "t:1", "secret");
  await caughtUp(node);
  return { objects, disk, shift, clock, node };
}

test("backup: the certificate waits until the older backups have expired", async () => {
  const { objects, shift, clock, node } = await begin();
  const { oldestMs } = statusOf(node);
  const id = await erase(node, "t:");
  const { expectedMs } = await untilState(node, id, "expiring");
  expect(expectedMs - clock.nowMs()).toBeGreaterThan(28 * minuteMs);
  expect(statusOf(node)).toMatchObject({ oldestMs, gaps: 0 });
  const before = await examineOnly(objects.objects);
  expect([before.text.includes("secret"), before.base?.erasures.length]).toEqual([true, 1]);
  expect(String(before.base?.erasures[0])).not.toContain('t:"');
  shift.ms += 30 * minuteMs;
  const [{ oldestBackup, deletedBefore }] = JSON.parse(await certified(node, id)).groups;
  expect(Date.parse(oldestBackup)).toBeGreaterThan(Date.parse(deletedBefore));
  await backupOf(node).takeBase();
  const after = await examineOnly(objects.objects);
  expect([after.text.includes("secret"), after.base?.erasures]).toEqual([false, []]);
});

test("backup: an erasure after many rotations does not take a base for each key", async () => {
  const { node } = await begin();
  for (let n = 0; n < sized(10, 120); n++) await node.node.rotate(n % 2 ? "log" : "storage");
  await untilState(node, await erase(node, "t:"), "expiring");
  expect(node.node.keys.keyring().keys.filter(({ state }) => state !== "retired")).toHaveLength(4);
  expect(statusOf(node).bases).toBeLessThan(6);
  expect(statusOf(node).gaps).toBe(0);
});

test("backup: a clock that is refused does not make the older backups expire", async () => {
  const { objects, shift, clock, node } = await begin();
  const { oldestMs } = statusOf(node);
  const id = await erase(node, "t:");
  await untilState(node, id, "expiring");
  const right = clock.nowMs();
  const wrong = vi.spyOn(clock, "nowMs").mockReturnValue(right + 400 * 1440 * minuteMs);
  await pause(1000);
  const replica = replicaOf(node);
  const [cycle] = replica.erasures.list("ended");
  expect(await new OldBackups(replica).areGone(cycle)).toBe(false);
  expect(statusOf(node).oldestMs).toBe(oldestMs);
  expect((await examineOnly(objects.objects)).text).toContain("secret");
  wrong.mockRestore();
  shift.ms += 30 * minuteMs;
  await certified(node, id);
});

test("backup: --now deletes the older backups, but not before the new base is whole", async () => {
  const { objects, shift, node } = await begin();
  const { oldestMs } = statusOf(node);
  const waiting = await erase(node, "a");
  await untilState(node, waiting, "expiring");
  objects.fault = (call, name) => (call === "get" && name.includes("/data/") ? "refused" : null);
  const id = await eraseNow(node, "t:");
  expect(await untilBlocked(node, id, shift)).toMatch(/DESTINATION_/);
  expect(statusOf(node).oldestMs).toBe(oldestMs);
  objects.fault = () => null;
  await certified(node, id);
  await certified(node, waiting);
  expect((await examineOnly(objects.objects)).text).not.toContain("secret");
});

test("backup: an erasure is not confirmed while no base can list it", async () => {
  const { objects, shift, node } = await begin();
  objects.fault = () => "down";
  const id = await erase(node, "t:");
  expect(await untilBlocked(node, id, shift)).toMatch(/DESTINATION_|BACKUP_/);
  expect(await untilState(node, id, "confirming")).toMatchObject({ keys: 1 });
  objects.fault = () => null;
  await until(async () => {
    shift.ms += 200;
    return (await node.node.erasure.status(id)).erasures[0].state === "expiring";
  });
  expect(statusOf(node).gaps).toBe(0);
});

test("backup: another timeline, and old versions of objects, block the certificate", async () => {
  const { objects, disk, shift, clock, node: first } = await begin();
  const old = disk.fork({ kind: "kept" });
  const other = statusOf(first).timeline;
  await first.run("set", "later", "v");
  await first.node.close();
  objects.versions = [];
  const node = await openWithBackup(old, objects, { backupNewTimeline: true }, { clock });
  const id = await erase(node, "t:");
  await untilState(node, id, "expiring");
  // The alarm comes long before the own backups expire.
  expect(await untilBlocked(node, id, shift)).toContain(`\`backup delete\` for ${other}`);
  for (const { name } of await objects.list(`0/${other}/`)) await objects.delete(name);
  const now = await eraseNow(node);
  await untilState(node, now, "expiring");
  await until(async () => /old versions/.test(await untilBlocked(node, id, shift)));
  objects.versions = [];
  shift.ms += minuteMs;
  await certified(node, id);
  expect(node.alarms.join()).toContain("erasure-blocked");
});

test("backup: the timeline of a former group blocks the certificate", async () => {
  const { objects, shift, node } = await begin();
  const [{ name }] = await objects.list(`0/${statusOf(node).timeline}/keys/`);
  const place = { group: 2, timeline: "2".repeat(32) };
  const key = { ...decodeKeyObject(objects.objects.get(name) as Buffer, name), ...place };
  const former = objectName(place, "keys", { writerEpoch: key.writerEpoch, id: place.timeline });
  await objects.create(former, encodeKeyObject(key));
  const id = await eraseNow(node, "t:");
  await untilState(node, id, "expiring");
  expect(await untilBlocked(node, id, shift)).toContain(`\`backup delete\` for ${place.timeline}`);
  await objects.delete(former);
  shift.ms += minuteMs;
  await certified(node, id);
});

test("backup: old keys that were not really deleted block the certificate", async () => {
  const { objects, shift, node } = await begin();
  objects.delete = async () => {};
  const id = await eraseNow(node, "t:");
  await untilState(node, id, "expiring");
  expect(await untilBlocked(node, id, shift)).toMatch(/old keys/);
});

test("backup: the deadline must leave time for cycles after --backup-keep", async () => {
  const open = (eraseWithinMs: number) =>
    openWithBackup(new MemoryDisk(), new MemoryObjects(), {
      eraseWithinMs,
      backupKeepMs: 10 * minuteMs,
    });
  await expect(open(10 * minuteMs)).rejects.toThrow(/DEADLINE_SHORT.*--backup-keep, which is 10m/);
  const { nextCycleMs, erasedBeforeMs } = await (await open(30 * minuteMs)).node.erasure.status("");
  expect(nextCycleMs - erasedBeforeMs).toBe(10 * minuteMs);
});
