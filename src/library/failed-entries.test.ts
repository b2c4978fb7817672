// Goal: a library whose entry fails rejects all calls of that entry, and drops it at the next open.
// Method: APPEND throws after its change.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { noAudit } from "../audit/event.ts";
import { Strongroom } from "../index.ts";
import { openTestNode } from "../node/testing/harness.ts";
import { boot, poisonAppend, poisonKey } from "../node/testing/poison.ts";
import { throwBug } from "../platform/testing/bug.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { LibraryClient } from "./client.ts";

async function open(disk: MemoryDisk): Promise<Strongroom> {
  const { node } = await openTestNode(disk);
  return new Strongroom(node, new LibraryClient(node, noAudit, { who: "test", from: "" }), null);
}

test("no call of a failed entry resolves, and the next open drops them all", async () => {
  using _ = poisonAppend(() => throwBug("a value"));
  const disk = boot(new MemoryDisk());
  const db = await open(disk);
  const popped = db.execute("BLPOP", "list", "0");
  await db.execute("SET", "kept", "1");
  const outcomes = await Promise.allSettled([
    popped,
    db.execute("INCR", "kept"),
    db.execute("RPUSH", "list", "x"),
    db.transaction([["SET", "lost", "1"]]),
    db.execute("APPEND", poisonKey, "x"),
    db.execute("INCR", "kept"),
    db.execute("GET", "kept"),
  ]);
  for (const outcome of outcomes) {
    expect(outcome.status).toBe("rejected");
    expect(String((outcome as PromiseRejectedResult).reason)).toContain("NODE_APPLY_DEFECT");
  }
  await db.close();
  const again = await open(disk);
  expect(await again.execute("KEYS", "*")).toEqual(["kept"]);
  expect(await again.execute("INCR", "kept")).toBe(2);
  await again.close();
});

test("repeated failures block the user who has caused them, and nobody else", async () => {
  using _ = poisonAppend(() => throwBug("a value"));
  const disk = boot(new MemoryDisk());
  let db = await open(disk);
  await db.setUser("ann", "on", "~*", "+@all");
  await db.setUser("bob", "on", "~*", "+append");
  const attacks = [
    () => db.as("ann").execute("APPEND", poisonKey, "x"),
    () => db.as("ann").transaction([["APPEND", poisonKey, "x"]]),
  ];
  for (const attack of attacks) {
    await expect(attack()).rejects.toThrow("NODE_APPLY_DEFECT");
    await db.close();
    db = await open(disk);
  }
  for (const attack of attacks) await expect(attack()).rejects.toThrow("COMMAND_BLOCKED");
  expect(await db.as("bob").execute("APPEND", "k", "x")).toBe(1);
  expect(await db.execute("APPEND", "k", "x")).toBe(2);
  await db.close();
});
