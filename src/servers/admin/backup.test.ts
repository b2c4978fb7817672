// Goal: a verification raises an alarm if the node's backup cannot be restored, and only then.
// Method: real nodes whose disks and backups are in memory.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { caughtUp, eventsOf, kekNamed, openWithBackup } from "../../backup/write/testing/rig.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { verifyBackup } from "./backup.ts";

async function open(kek: string) {
  const destination = new MemoryObjects();
  const rig = await openWithBackup(new MemoryDisk(), destination, { keks: [kek] });
  await rig.run("set", "key", "value");
  await caughtUp(rig);
  const verify = async () => {
    const all = await Array.fromAsync(verifyBackup(rig.node, true, new AbortController().signal));
    const codes = all.at(-1)?.findings?.map(({ code }) => code);
    return { codes, hasAlarm: eventsOf(rig).includes("backup-damaged") };
  };
  return { objects: destination.objects, verify };
}

test("verify backup: a corrupted KEK id in the node's own timeline raises the alarm", async () => {
  const { objects, verify } = await open("test:a");
  expect(await verify()).toEqual({ codes: [], hasAlarm: false });
  const { id } = kekNamed("test:a");
  for (const [name, bytes] of objects)
    if (name.includes("/keys/")) bytes[bytes.indexOf(id) + id.length - 1] ^= 1;
  expect(await verify()).toEqual({ codes: ["KEK_WRONG"], hasAlarm: true });
});

test("verify backup: an intact timeline under another KEK raises no alarm", async () => {
  const { objects, verify } = await open("test:a");
  for (const [name, bytes] of (await open("test:b")).objects) objects.set(name, bytes);
  expect(await verify()).toEqual({ codes: [], hasAlarm: false });
});
