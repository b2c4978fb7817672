// Goal: verification reports added objects and missing groups, and added objects cannot hide
// anything.
// @module-tag virtual-time
// @module-tag slow

import { expect, onTestFinished, test, vi } from "vitest";
import { recordName, recordNumberMax, timelinePrefix } from "../../formats/backup/names.ts";
import { atIndex, BackupRig, shipped } from "../../node/restore/testing/rig.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { OtherGroups } from "../write/other-groups.ts";
import { requireHead } from "./expected-head.ts";
import { groupsAt, timelinesOf } from "./listing.ts";
import type { OpenedRecord } from "./timeline.ts";
import { verifyTimeline } from "./verify.ts";

async function written() {
  const objects = new MemoryObjects();
  const rig = new BackupRig(objects);
  const node = await rig.open(new MemoryDisk());
  await shipped(node);
  await node.run("set", "key", "value");
  const { appliedIndex: index, backup } = node.node.status();
  const name = { group: 0, timeline: backup?.timeline ?? "" };
  await node.node.close();
  const add = (added: string) => objects.objects.set(added, Buffer.from("forged"));
  const verify = () => rig.reading((timelines) => verifyTimeline(timelines.of(name), true));
  return { rig, name, index, add, verify };
}

test("added objects are listed as unused, and do not hide the head", async () => {
  const { name, add, verify } = await written();
  expect(await verify()).toMatchObject({ problems: [], unused: [] });
  const id = `0000000900-${"0".repeat(32)}`;
  const beforeHead = Array.from({ length: 20 }, (_, n) => `log/0${n}`);
  const rest = [`data/${id}`, `entries/${id}`, `keys/${id}`, "other"];
  const added = [...beforeHead, ...rest].map((one) => timelinePrefix(name) + one).sort();
  added.forEach(add);
  const { overview, problems, unused } = await verify();
  expect([Boolean(overview?.base), problems, unused]).toEqual([true, [], added]);
});

test("a forged record far ahead is the only finding, and earlier states restore", async () => {
  const { rig, name, index, add, verify } = await written();
  const forged = recordName(name, recordNumberMax - 5);
  add(forged);
  expect((await verify()).problems).toMatchObject([{ object: forged }]);
  await expect(rig.restore()).rejects.toThrow(forged);
  rig.accepted = ["unknown-erasures"];
  const value = await rig.restored({ target: atIndex(index) }, (node) => node.run("get", "key"));
  expect(value).toContain("value");
});

test("a group whose timeline is gone is corruption", async () => {
  const other = { group: 1, timeline: "1".repeat(32) };
  const list = vi.spyOn(OtherGroups.prototype, "list").mockReturnValue([other]);
  onTestFinished(() => list.mockRestore());
  const { add, verify } = await written();
  expect((await verify()).problems).toMatchObject([{ object: `${timelinePrefix(other)}*` }]);
  add(recordName(other, 1));
  expect((await verify()).problems).toEqual([]);
});

test("authentic records of two writers are not joined", async () => {
  const { rig, name, verify } = await written();
  const base = await rig.planned({}, async ([{ overview }]) => overview.head.content.base);
  await rig.reseal(name, base);
  expect((await verify()).problems).toMatchObject([{ object: recordName(name, base) }]);
  await expect(rig.restore()).rejects.toThrow(/BACKUP_OBJECT_.*follows a different record/);
});

test("added folders are mistaken for neither groups nor timelines", async () => {
  const { rig, name, add } = await written();
  for (const added of ["00/x/y", "other/x/y", "0/0/log/1"]) add(added);
  const lister = { objects: rig.objects, signal: rig.stop.signal };
  expect(await groupsAt(lister)).toEqual([0]);
  expect(await timelinesOf(lister, 0)).toEqual([name]);
});

test("an expected head needs its digest, unless its named timeline pruned it", async () => {
  const { rig, name } = await written();
  await rig.planned({}, async ([{ overview }]) => {
    const { number } = overview.head.header;
    const digest = overview.head.digest.toString("hex");
    await requireHead([overview], { number, digest }, []);
    await expect(requireHead([overview], { number: number + 1, digest }, [])).rejects.toThrow(
      "ends at",
    );
    await expect(requireHead([overview], { number: number - 1, digest }, [])).rejects.toThrow(
      "a different record",
    );
    Object.assign(overview.base?.bases[0] ?? {}, { writerEpoch: 2 });
    await requireHead([overview], { number: 1, digest }, [name.timeline]);
    for (const named of [[], ["other"], [name.timeline, "other"]])
      await expect(requireHead([overview], { number: 1, digest }, named)).rejects.toThrow("pruned");
  });
});

test("a quick check finds a cut or missing part, and a full one a changed part", async () => {
  const { rig, name, verify } = await written();
  const { objects } = rig.objects as MemoryObjects;
  const [object, bytes] = [...objects].find(([one]) => one.includes("/data/"))!;
  const quickly = () => rig.reading((timelines) => verifyTimeline(timelines.of(name), false));
  bytes[bytes.length - 1] ^= 1;
  expect((await verify()).problems).toMatchObject([{ object }]);
  objects.set(object, bytes.subarray(1));
  expect((await quickly()).problems).toMatchObject([{ object, code: "BACKUP_OBJECT_DAMAGED" }]);
  objects.delete(object);
  expect((await quickly()).problems).toMatchObject([{ object, code: "BACKUP_OBJECT_MISSING" }]);
});

test("entries that do not lead to their record's log digest are reported", async () => {
  const { rig, name, verify } = await written();
  const all = await rig.planned({}, ([{ overview }]) =>
    Array.fromAsync(overview.reader.records(1, overview.head.header.number)),
  );
  const { header } = all.findLast(
    ({ content }) => content.kind === "entries" && content.count > 0,
  ) as OpenedRecord;
  await rig.reseal(name, header.number, (record) => ({
    ...record,
    content: { ...record.content, logDigest: Buffer.alloc(32) },
  }));
  expect((await verify()).problems[0].detail).toContain("a different digest");
});

test("a reader zeroes the backup keys and the data keys when it closes", async () => {
  const { rig, name } = await written();
  const secrets = await rig.reading(async (timelines) => {
    const { content } = await timelines.of(name).record(1);
    const [{ key }] = await timelines.of(name).keysOf(1);
    return [key, content.kind === "writer-epoch" && content.keys[0].raw];
  });
  expect(secrets).toEqual([Buffer.alloc(32), Buffer.alloc(32)]);
});
