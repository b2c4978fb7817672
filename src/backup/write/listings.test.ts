// Goal: nothing that a restore needs is deleted or overlooked because of what a listing says.
// @module-tag virtual-time
import { expect, onTestFinished, test } from "vitest";
import { BackupRig, shipped } from "../../node/restore/testing/rig.ts";
import { systemRandom } from "../../platform/crypto/random.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { pause } from "../../platform/testing/wait.ts";
import { timelinesAt } from "../read/source.ts";
import { verifyTimeline } from "../read/verify.ts";
import { deleteTimeline } from "./old-timelines.ts";
import { backupOf, eventsOf, statusOf } from "./testing/rig.ts";

async function started() {
  const objects = new MemoryObjects();
  const rig = new BackupRig(objects);
  const open = async (disk = new MemoryDisk()) => {
    const node = await rig.open(disk);
    onTestFinished(() => node.node.close());
    await node.run("set", "k", "v");
    await shipped(node);
    return node;
  };
  const node = await open();
  const name = { group: 0, timeline: statusOf(node).timeline };
  const problems = async () =>
    (await rig.reading((all) => verifyTimeline(all.of(name), false))).problems;
  const namesOf = (part: string) => [...objects.objects.keys()].filter((one) => one.includes(part));
  return { objects, rig, open, node, name, problems, namesOf };
}

test("listing: pruning deletes only what has expired, whatever is listed", async () => {
  const { objects, rig, open, node, problems, namesOf } = await started();
  const other = await open(await rig.restore());
  await other.node.close();
  const ofOther = namesOf(statusOf(other).timeline);
  const expired = namesOf("/log/").filter((one) => !ofOther.includes(one));
  const everything = () => namesOf("/").map((name) => ({ name, bytes: 1 }));
  objects.distort = (listed, _, after) => (after.includes("/log/") ? everything() : listed);
  await backupOf(node).prune(Date.now());
  objects.distort = (listed) => listed;
  expect(expired.filter((one) => objects.objects.has(one))).toEqual([]);
  expect(namesOf(statusOf(other).timeline)).toEqual(ofOther);
  expect(await problems()).toEqual([]);
});

test("listing: a base backup is given up only if its keys are really gone", async () => {
  const { objects, node, namesOf } = await started();
  await backupOf(node).takeBase();
  const [oldestKey] = namesOf("/keys/");
  objects.distort = (listed, prefix) => (prefix.endsWith("/keys/") ? listed.slice(1) : listed);
  await pause(30_000);
  expect([statusOf(node).bases, eventsOf(node)]).toEqual([2, []]);
  objects.distort = (listed) => listed;
  objects.objects.delete(oldestKey);
  await pause(30_000);
  expect(eventsOf(node)).toEqual(["backup-damaged"]);
});

test("listing: a deleted timeline is gone although the bucket keeps its folder", async () => {
  const { objects, rig, open, node, name, namesOf } = await started();
  objects.versions = [];
  await node.node.close();
  // An interrupted deletion must stay visible, so that it can be repeated.
  for (const key of namesOf("/keys/")) await objects.delete(key);
  const listed = () => rig.reading(({ source }) => timelinesAt(source));
  expect(await listed()).toEqual([name]);
  await rig.reading((all) => deleteTimeline(all.of(name)));
  expect([await objects.folders("0/"), await listed()]).toEqual([[name.timeline], []]);
  await open();
});

test("listing: archived parts are reported, uploaded again, and pruned", async () => {
  const { objects, rig, node, problems, namesOf } = await started();
  await backupOf(node).prune(Date.now());
  const parts = namesOf("/data/");
  for (const part of parts) objects.archives.set(part, "GLACIER");
  expect((await problems()).map(({ object }) => object).sort()).toEqual(parts.sort());
  await expect(rig.restore()).rejects.toThrow("BACKUP_OBJECT_ARCHIVED");
  await backupOf(node).prune(Date.now());
  expect(node.alarms.join()).toMatch(/^backup-damaged.*GLACIER.*lifecycle rule/s);
  expect(parts.filter((part) => objects.objects.has(part))).toEqual([]);
  expect(await rig.restored({}, (copy) => copy.run("get", "k"))).toBe("$1\r\nv\r\n");
});

test("listing: archived log entries raise the alarm too", async () => {
  const { objects, node, namesOf } = await started();
  await node.run("set", "large", systemRandom.public(1 << 20));
  await shipped(node);
  await backupOf(node).takeBase();
  expect(eventsOf(node)).toEqual([]);
  objects.archives.set(namesOf("/entries/")[0], "DEEP_ARCHIVE");
  await backupOf(node).takeBase();
  expect(eventsOf(node)).toEqual(["backup-damaged"]);
});
