// Goal: the log needs every one of its syncs, and stops when one fails.
// Method: short scripts with a power cut after each operation. crash.test.ts samples long ones.
// @module-tag slow

import { expect, test } from "vitest";
import type { LogIndex } from "../../../base/brand.ts";
import {
  checkDurability,
  checkPowerCuts,
  diskOf,
  makeUnsyncedDirectory,
} from "../../../platform/testing/durability.ts";
import { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import { appendOne, numbered } from "../suite.ts";
import { appendNumbered, directory, entriesOf, identity, openOn } from "../testing/segments.ts";
import { createSegmentLog } from "./create.ts";
import { manifestName } from "./format.ts";
import type { SegmentLog } from "./open.ts";

const limits = { fileBytes: 8192, batchBytesMax: 4096 };

async function append(log: SegmentLog, count: number, acknowledge: (index: number) => void) {
  for (let n = 0; n < count; n++) {
    const [{ error, index }] = await appendNumbered(log, log.last + 1, [100]);
    if (error !== null) throw error;
    acknowledge(index);
  }
}

function check(found: MemoryDisk, { acknowledged }: { acknowledged: number }): void {
  const log = openOn(found, limits);
  expect(log.last).toBeGreaterThanOrEqual(acknowledged);
  for (const [n, entry] of entriesOf(log).entries())
    expect(entry).toEqual(numbered(log.first + n, 100));
}

test.for([true, false])("log: new and recycled files lose no entry (direct: %s)", (direct) =>
  checkDurability({
    disk: new MemoryDisk({ direct }),
    async run(disk, acknowledge) {
      const log = openOn(disk, limits);
      await append(log, 2, acknowledge);
      await log.truncate(log.last);
      expect(disk.list(directory).join()).toContain(".free");
      await append(log, 2, acknowledge);
      // `close` does not report a failure to prepare the next file, but a truncation does.
      await log.truncate(1 as LogIndex);
      await log.close();
    },
    check,
    isRepeatable: true,
  }),
);

test("log: a file that the previous process freed is reused only once its old name is gone", () =>
  checkPowerCuts({
    disk: new MemoryDisk(),
    async run(disk, acknowledge) {
      const log = openOn(disk, limits);
      await append(log, 2, acknowledge);
      disk.fail("syncDirectory", "EIO", 1, () => disk.list(directory).join().includes(".free"));
      await expect(log.truncate(log.last)).rejects.toThrow("LOG_WRITE_FAILED");
      await append(openOn(disk, limits), 1, acknowledge);
    },
    check,
  }));

test.for(["start", "confirmLast"] as const)(
  "log: %s saves a batch whose sync failed",
  async (how) => {
    const disk = new MemoryDisk({ direct: false });
    const log = openOn(disk);
    await appendNumbered(log, 1, [100, 100]);
    disk.fail("sync", "EIO");
    await appendNumbered(log, 3, [100]);
    await openOn(disk)[how]();
    check(disk.fork({ kind: "dropped" }), { acknowledged: 3 });
  },
);

test("log: a full disk after the manifest's rename stops the log", async () => {
  const disk = new MemoryDisk();
  const log = openOn(disk);
  await log.start();
  disk.fail("syncDirectory", "ENOSPC");
  await expect(log.retireFiles()).rejects.toThrow("LOG_WRITE_FAILED");
});

test("log: one that is created for a store is complete once it has a manifest", () =>
  checkDurability({
    disk: diskOf({ "/data/": "" }),
    run(disk) {
      makeUnsyncedDirectory(disk, directory);
      createSegmentLog(disk, directory, identity, 8);
    },
    check(found, { isDone }) {
      if (isDone || found.list(directory).includes(manifestName))
        expect(openOn(found).last).toBe(7);
    },
    isRepeatable: true,
  }));

test("log: a batch in flight is not acknowledged after another sync has failed", async () => {
  const disk = new MemoryDisk({ direct: false });
  const log = openOn(disk);
  await log.start();
  const outcomes = appendNumbered(log, 1, [100]);
  disk.fail("sync", "EIO");
  expect(() => log.forbidReuse()).toThrow("LOG_WRITE_FAILED");
  expect(await outcomes).toMatchObject([{ error: { code: "LOG_WRITE_FAILED" } }]);
});

test("log: it stops if a batch that found the disk full cannot be cut off durably", async () => {
  const disk = new MemoryDisk();
  const log = openOn(disk);
  await log.start();
  disk.fail("write", "ENOSPC");
  disk.fail("sync", "ENOSPC");
  const outcomes = await appendNumbered(log, 1, [100]);
  expect(outcomes).toMatchObject([{ error: { code: "LOG_WRITE_FAILED" } }]);
});

test("log: a failed sync of preallocated blocks, or of an urgently needed file, is final", () =>
  checkDurability({
    disk: new MemoryDisk({ direct: false }),
    async run(disk, acknowledge) {
      const log = openOn(disk);
      await append(log, 1, acknowledge);
      // It needs a new file before the active one is half full.
      expect((await appendOne(log, Buffer.alloc(30_000, 1))).error).toBeNull();
      await log.truncate(log.first);
    },
    check: (found, { acknowledged }) =>
      expect(openOn(found).last).toBeGreaterThanOrEqual(acknowledged),
  }));

test("log: no entry is written behind a refused one, on which it may depend", async () => {
  const log = openOn(new MemoryDisk());
  const outcomes = await Promise.all([0, 100].map((bytes) => appendOne(log, Buffer.alloc(bytes))));
  expect([outcomes[1].error, log.last]).toEqual([outcomes[0].error, 0]);
});
