// Goal: a move sees every change of a key, also those during the copy.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { allSlots, parseSlots } from "../../base/slots.ts";
import { openTestNode, type TestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import type { Replica } from "../../replica/replica.ts";
import { slotOf } from "../../state/commands/slot.ts";
import { SlotCopies } from "./copies.ts";

function copiesOf({ node }: TestNode, slots = allSlots, deletes = false): SlotCopies {
  const { replica } = node as unknown as { replica: Replica };
  const copies = new SlotCopies(replica, parseSlots(slots), deletes);
  replica.databases.resident.changeObservers.add(copies);
  return copies;
}

/** Names and states of all keys that the scan finds. */
async function scanned(copies: SlotCopies): Promise<string[]> {
  const found: string[] = [];
  for (let part = await copies.next(); part !== null; part = await copies.next())
    for (const { key, payload } of part) found.push(`${key} ${payload.length > 0}`);
  return found.sort();
}

test("copies: every change after the read of a key is read again", async () => {
  const opened = await openTestNode(new MemoryDisk());
  for (const key of ["a", "b", "c"]) await opened.run("set", key, "1");
  await opened.run("hset", "h", "f", "1");
  const copies = copiesOf(opened);
  await opened.run("set", "a", "2");
  expect(await scanned(copies)).toEqual(["a true", "b true", "c true", "h true"]);
  expect(copies.changes).toBe(0);
  await opened.run("hset", "h", "f", "2");
  await opened.run("rename", "b", "d");
  await opened.run("pexpire", "c", "100000");
  const again = (await copies.nextChanged()).map(
    ({ key, payload }) => `${key} ${payload.length > 0}`,
  );
  expect(again.sort()).toEqual(["b false", "c true", "d true", "h true"]);
  expect([copies.changes, copies.isFlushed]).toEqual([0, false]);
  await opened.run("flushall");
  expect(copies.isFlushed).toBe(true);
  await opened.node.close();
});

test("copies: only keys of the slots count, and a deletion reads no values", async () => {
  const opened = await openTestNode(new MemoryDisk());
  const copies = copiesOf(opened, String(slotOf(Buffer.from("a"))), true);
  for (const key of ["a", "b"]) await opened.run("set", key, "1");
  expect(copies.changes).toBe(1);
  expect(await scanned(copies)).toEqual(["a false"]);
  await opened.node.close();
});

test("copies: a move that outlasts its node ends with an error that is no crash", async () => {
  const opened = await openTestNode(new MemoryDisk());
  const copies = copiesOf(opened);
  await opened.run("set", "a", "1");
  await opened.node.engine.evictAll();
  await opened.node.close();
  await expect(copies.nextChanged()).rejects.toThrow("[NODE_STOPPING]");
});

test("copies: a changed key is read again only if the scan has passed it", async () => {
  const opened = await openTestNode(new MemoryDisk());
  const names = Array.from({ length: 5000 }, (_, n) => `key${n}`);
  await opened.run("mset", ...names.flatMap((name) => [name, "old"]));
  const copies = copiesOf(opened);
  await copies.next();
  await opened.run("mset", ...names.flatMap((name) => [name, "new"]));
  const sent = [];
  while (copies.changes > 0) sent.push(...(await copies.nextChanged()));
  expect(sent.length).toBeLessThan(3000);
  for (let part = await copies.next(); part !== null; part = await copies.next())
    sent.push(...part);
  sent.push(...(await copies.nextChanged()));
  const current = sent.filter(({ payload }) => payload.includes("new"));
  expect(new Set(current.map(({ key }) => String(key))).size).toBe(names.length);
  await opened.node.close();
});
