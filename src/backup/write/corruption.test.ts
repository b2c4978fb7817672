// Goal: a base backup never contains a corrupted segment, so pruning keeps the good ones.
// @module-tag virtual-time
import { expect, onTestFinished, test } from "vitest";
import { corruptValue } from "../../node/testing/corruption.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import { eventsOf, openWithBackup, statusOf } from "./testing/rig.ts";

async function filled() {
  const disk = new MemoryDisk();
  const objects = new MemoryObjects();
  const test = await openWithBackup(disk, objects);
  onTestFinished(() => test.node.close());
  await until(() => statusOf(test).baseMs > 0);
  await test.run("set", "bad", "x".repeat(3000));
  await test.node.checkpoint();
  await test.node.engine.evictAll();
  return { ...test, disk, objects };
}

test("base backup: it fails at a corrupted segment, until the key is deleted", async () => {
  const test = await filled();
  const { baseMs } = statusOf(test);
  corruptValue(test.disk, 3000);
  await expect(test.node.takeBase()).rejects.toThrow(/_DAMAGED.*segment/);
  await until(() => eventsOf(test).includes("store-corrupted"));
  const stored = async () => (await test.objects.list("", {})).length;
  await pause(2000);
  const before = await stored();
  await expect(test.node.takeBase()).rejects.toThrow("STORE_DAMAGED");
  expect([statusOf(test).baseMs, await stored()]).toEqual([baseMs, before]);
  await test.run("del", "bad");
  await test.node.checkpoint();
  await until(() => eventsOf(test).includes("store-repaired"));
  await test.node.takeBase();
});

test("base backup: a segment that decays after its upload does not stop it", async () => {
  const test = await filled();
  await test.node.takeBase();
  corruptValue(test.disk, 3000);
  await Array.fromAsync(test.node.verify(0));
  await until(() => eventsOf(test).includes("store-corrupted"));
  await test.node.takeBase();
});
