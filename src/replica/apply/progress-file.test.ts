// Goal: a recorded failure survives a reboot, and a file that lacks an update is never read again.
import { expect, test } from "vitest";
import { checkDurability } from "../../platform/testing/durability.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { ProgressFile } from "./progress-file.ts";

function progressOn(disk: MemoryDisk, bootId: string): ProgressFile {
  const progress = new ProgressFile();
  progress.load({ disk, path: "/progress", bootId, failed: () => {} });
  return progress;
}

function trip(disk: MemoryDisk): ProgressFile {
  const progress = progressOn(disk, "first");
  progress.begin(1n, 7);
  progress.trip("exception");
  return progress;
}

test.for([true, false])("progress: a failure survives a power cut (mapped: %s)", (maps) =>
  checkDurability({
    disk: new MemoryDisk({ maps }),
    run: (disk) => expect(trip(disk).isRecorded).toBe(true),
    check(found, { isDone }) {
      const cause = progressOn(found, "second").failureOf(1n, 7)?.cause;
      if (isDone || cause !== undefined) expect(cause).toBe("exception");
    },
  }),
);

test("progress: a file whose sync has failed is deleted", () => {
  const disk = new MemoryDisk();
  disk.fail("sync", "EIO");
  trip(disk);
  expect(disk.list("/")).toEqual([]);
});
