// Goal: an accepted write finds free space, although the reserve's file takes part of the disk.
// Method: write to a simulated disk what the log and the flush would, without a periodic check.
import { expect, test } from "vitest";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { until } from "../../platform/testing/wait.ts";
import { DiskSpace, type DiskSpaceDeps } from "./disk-space.ts";

function spaceOf(disk: MemoryDisk, more: Partial<DiskSpaceDeps> = {}): DiskSpace {
  const none = (): number => 0;
  return new DiskSpace({
    disk,
    dataDir: "/data",
    reserve: "/data/reserve",
    reserveBytes: 6 << 20,
    unflushedBytes: none,
    reclaimableBytes: none,
    preparedBytes: none,
    deadBytes: none,
    monotonicMs: none,
    changed() {},
    ...more,
  });
}

test("disk space: the reserve's file makes no write between two checks fail", async () => {
  const disk = new MemoryDisk();
  disk.makeDirectory("/data");
  disk.capacityBytes = 8 << 20;
  const space = spaceOf(disk);
  await until(() => {
    space.check();
    return space.freeBytes <= 2 << 20 && space.usage.freeBytes === 8 << 20;
  });
  let accepted = 0;
  for (; space.admits(64 << 10, false); accepted++)
    await disk.appendAsync("/data/written", Buffer.alloc(128 << 10));
  // The writes end where the reserve begins.
  expect(accepted).toBe(17);
});

test("disk space: deletes leave the compactor its space, and wait a limited time", async () => {
  const disk = new MemoryDisk();
  disk.makeDirectory("/data");
  disk.capacityBytes = 5 << 20;
  let nowMs = 1;
  const space = spaceOf(disk, { deadBytes: () => 4 << 20, monotonicMs: () => nowMs });
  space.full();
  while (!space.backpressure && space.admits(10, true))
    await disk.appendAsync("/data/written", Buffer.alloc(8 << 10));
  expect(disk.freeBytes("/data")).toBeGreaterThan(2 << 20);
  nowMs += 10_000;
  space.check();
  expect([space.isShort, space.backpressure]).toEqual([true, false]);
});
