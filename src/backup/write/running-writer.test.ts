// Goal: a node that is writing the backup is told from one that has only just fallen silent.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { loadPrimitives } from "../../platform/crypto/primitives.ts";
import { keepAliveTime } from "../../platform/process/scheduler.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { findRunningWriter } from "./running-writer.ts";
import { caughtUp, kekNamed, openWithBackup } from "./testing/rig.ts";
import { addSlowTimelines } from "./testing/slow-timelines.ts";

test("running writer: an idle node counts, but a recent record alone does not", async () => {
  const destination = new MemoryObjects();
  const writer = await openWithBackup(new MemoryDisk(), destination);
  await caughtUp(writer);
  const objects = new MemoryObjects(destination.objects);
  const reader = { objects, primitives: loadPrimitives(), keks: [kekNamed("test:a")] };
  const find = (isWanted: boolean) => findRunningWriter(keepAliveTime, reader, () => isWanted);
  expect((await find(true))?.nodeId).toBe(writer.node.status().nodeId);
  expect(await find(false)).toBeNull();
  destination.fault = () => "down";
  expect(await find(true)).toBeNull();
  destination.fault = () => null;
});

test("running writer: it counts however long the other timelines take to read", async () => {
  const destination = new MemoryObjects();
  const writer = await openWithBackup(new MemoryDisk(), destination);
  await caughtUp(writer);
  using _ = addSlowTimelines(destination, 80);
  const objects = new MemoryObjects(destination.objects);
  const reader = { objects, primitives: loadPrimitives(), keks: [kekNamed("test:a")] };
  expect(await findRunningWriter(keepAliveTime, reader, () => true)).not.toBeNull();
});
