// Goal: files that are each intact, but do not belong together, never pass for a complete log.
// Method: replace one file with that of a similar log, so that only one check can notice.
import { expect, test } from "vitest";
import { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import { appendNumbered, directory, entriesOf, openOn } from "../testing/segments.ts";
import { logFileName, manifestName } from "./format.ts";

/** A log that has one file with each of these numbers of entries, and is still open. */
async function logOf(...counts: number[]) {
  const disk = new MemoryDisk();
  let log = openOn(disk);
  for (const count of counts) {
    await log.close();
    log = openOn(disk);
    await log.start();
    await appendNumbered(log, log.last + 1, Array(count).fill(100));
  }
  const take = (name: string, from: { disk: MemoryDisk }): void =>
    disk.replaceFile(`${directory}/${name}`, from.disk.readFile(`${directory}/${name}`));
  return { disk, log, take };
}

test("log: a file that starts at another index is refused by recovery and by readers", async () => {
  const { disk, log, take } = await logOf(1, 1);
  take(logFileName(2), await logOf(2, 1));
  expect(() => openOn(disk)).toThrow("LOG_ENTRIES_MISSING");
  expect(() => entriesOf(log)).toThrow("LOG_ENTRIES_MISSING");
});

test("log: even after a kill, it must reach the entry that its manifest records", async () => {
  const { disk, log, take } = await logOf(2, 0);
  take(logFileName(1), await logOf(1));
  expect(() => openOn(disk)).toThrow("LOG_ENTRIES_MISSING");
  // Ends a reader that would otherwise look for the entry forever.
  let reads = 0;
  disk.fail("open", "EIO", 1, () => ++reads > 10);
  expect(() => entriesOf(log)).toThrow("FILE_FRAME_DAMAGED");
});

test("log: after a clean shutdown, it must not have grown", async () => {
  const { disk, log, take } = await logOf(1);
  await log.close();
  take(logFileName(1), await logOf(2));
  expect(() => openOn(disk)).toThrow("LOG_ENTRIES_MISSING");
});

test("log: a manifest that lacks only the newest file cannot hide its entries", async () => {
  const { disk, take } = await logOf(1, 1);
  take(manifestName, await logOf(1));
  expect(() => openOn(disk)).toThrow("LOG_MANIFEST_OLD");
});
