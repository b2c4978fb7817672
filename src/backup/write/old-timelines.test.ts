// Goal: a timeline can be deleted, or lose a KEK, only if no node is writing it.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { loadPrimitives } from "../../platform/crypto/primitives.ts";
import { systemRandom } from "../../platform/crypto/random.ts";
import { systemScheduler } from "../../platform/process/scheduler.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { until } from "../../platform/testing/wait.ts";
import { Timelines } from "../read/timeline.ts";
import { deleteTimeline, rewrapTimeline } from "./old-timelines.ts";
import {
  backupOf,
  caughtUp,
  examineOnly,
  kekNamed,
  movableClock,
  openWithBackup,
  statusOf,
} from "./testing/rig.ts";
import type { BackupWriter } from "./writer.ts";

test("the timeline of an idle node stays, and that of a stopped one can be changed", async () => {
  const objects = new MemoryObjects();
  const { clock, pass } = movableClock();
  const node = await openWithBackup(new MemoryDisk(), objects, {}, { clock });
  await caughtUp(node);
  const writer = backupOf(node) as BackupWriter;
  // The pause between two empty records doubles up to its limit.
  for (let records = 0; records < 14; records++) {
    const { head } = statusOf(node);
    await until(() => {
      pass(1000);
      writer.tick();
      return statusOf(node).head !== head;
    });
  }
  const delay = async (ms: number): Promise<void> => {
    pass(ms);
    writer.tick();
    for (let turns = 0; turns < 20; turns++) await systemScheduler.yieldNow();
  };
  const keks = ["test:a", "test:b"].map(kekNamed);
  await using timelines = new Timelines({
    objects,
    keks,
    primitives: loadPrimitives(),
    signal: new AbortController().signal,
    scheduler: { ...systemScheduler, delay },
    progress: () => {},
    warn: () => {},
  });
  const reader = timelines.of({ group: 0, timeline: statusOf(node).timeline });
  const remove = () => rewrapTimeline(reader, [keks[0].id, "mistyped"], systemRandom);
  await expect(deleteTimeline(reader)).rejects.toThrow("BACKUP_TIMELINE_IN_USE");
  await expect(remove()).rejects.toThrow("BACKUP_TIMELINE_IN_USE");
  await node.node.close();
  expect(await remove()).toMatchObject({ kekIds: [keks[1].id], unknown: ["mistyped"] });
  await examineOnly(objects.objects, "test:b");
  await deleteTimeline(reader);
  expect(objects.objects.size).toBe(0);
});
