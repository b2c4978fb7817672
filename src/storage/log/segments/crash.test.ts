// Goal: after a crash at any point the log holds every acknowledged entry, no invented ones and no
// gap, and accepts new entries.
// Method: run a fixed script (new files, truncations, recycled files, a shutdown and a restart) on
// a disk that stops after the n-th operation, for every n, with every outcome for unsynced data.
// Then repeat this with a second crash during recovery. In another test each sync fails in turn,
// the next process continues, and then the power fails.

import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { LogIndex } from "../../../base/brand.ts";
import { isStrongroomError } from "../../../base/errors.ts";
import { systemScheduler as scheduler } from "../../../platform/process/scheduler.ts";
import { type CrashVariant, MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import { sized } from "../../../platform/testing/sized.ts";
import { appendOne, numbered } from "../suite.ts";
import { entriesOf, stoppedClock } from "../testing/segments.ts";
import { openSegmentLog, type SegmentLog } from "./open.ts";

const identity = { cluster: Buffer.alloc(16, 7), group: 3 };
const limits = { fileBytes: 32 * 1024, batchBytesMax: 16 * 1024, freeFilesMax: 2 };

/** Disks whose logs write on the event loop. */
const onLoop = new WeakSet<MemoryDisk>();

function openOn(disk: MemoryDisk): SegmentLog {
  const clock = onLoop.has(disk) ? { clock: stoppedClock } : {};
  return openSegmentLog({ disk, directory: "/data/log", scheduler, limits, ...clock, ...identity });
}

function makeDisk(direct: boolean, loop: boolean): MemoryDisk {
  const disk = new MemoryDisk({ direct });
  if (loop) onLoop.add(disk);
  return disk;
}

/** The appended entries (index n is at n - 1), and which of them were acknowledged. */
interface Oracle {
  readonly tried: Buffer[];
  acknowledged: number;
  truncated: number;
  /** An entry was refused, so the process ends. */
  refused: boolean;
}

function newOracle(): Oracle {
  return { tried: [], acknowledged: 0, truncated: 1, refused: false };
}

async function appendSome(log: SegmentLog, oracle: Oracle, sizes: number[]): Promise<void> {
  const done = sizes.map((bytes) => {
    const entry = numbered(oracle.tried.length + 1, bytes);
    oracle.tried.push(entry);
    return appendOne(log, entry).then(({ error, index }) => {
      oracle.refused ||= error !== null;
      if (error !== null) return;
      expect(index).toBe(oracle.acknowledged + 1);
      oracle.acknowledged = index;
    });
  });
  await Promise.all(done);
}

/** Returns early when the disk stops. */
async function incarnation(disk: MemoryDisk, oracle: Oracle): Promise<void> {
  try {
    for (let round = 0; round < 2; round++) {
      const log = openOn(disk);
      await log.start();
      for (let n = 0; n < 5; n++) {
        await appendSome(log, oracle, [5000, 64, 9000]);
        if (disk.crashed || oracle.refused) return;
        if (n % 2 === 1) {
          oracle.truncated = oracle.acknowledged - 1;
          await log.truncate(oracle.truncated as LogIndex);
        }
      }
      if (round === 1) await log.retireFiles();
      await appendSome(log, oracle, [200]);
      if (oracle.refused) return;
      await log.close();
    }
  } catch (error) {
    if (!disk.crashed) throw error;
  }
}

/**
 * Compares the log with the oracle, then appends an entry, so that a later check proves that the
 * log accepts new ones.
 */
async function check(disk: MemoryDisk, oracle: Oracle): Promise<void> {
  const log = openOn(disk);
  expect(log.first).toBeLessThanOrEqual(Math.max(oracle.truncated, 1));
  expect(log.last).toBeGreaterThanOrEqual(oracle.acknowledged);
  expect(entriesOf(log)).toEqual(oracle.tried.slice(log.first - 1, log.last));
  oracle.tried.length = log.last;
  oracle.acknowledged = log.last;
  try {
    await log.start();
    await appendSome(log, oracle, [300]);
    await log.truncate(oracle.truncated as LogIndex);
  } catch (error) {
    if (!disk.crashed) throw error;
  }
}

/** Each kind of disk crashes at every fourth operation, so that together they cover all of them. */
const stride = sized(12, 1);
const variants: CrashVariant[] = [{ kind: "dropped" }, { kind: "kept" }, { kind: "torn", seed: 1 }];

for (const [first, direct, loop] of [
  [1, true, false],
  [2, false, false],
  [3, true, true],
  [4, false, true],
] as const) {
  const how = `${direct ? "direct" : "buffered"}, ${loop ? "on the event loop" : "on a thread"}`;
  test(`a crash after a disk operation, ${how}`, { tags: "slow" }, async () => {
    const whole = makeDisk(direct, loop);
    await incarnation(whole, newOracle());
    expect(whole.operations).toBeGreaterThan(100);
    for (let stop = Math.min(first, stride); stop <= whole.operations; stop += stride) {
      const disk = makeDisk(direct, loop);
      const oracle = newOracle();
      disk.stopAfter(stop);
      await incarnation(disk, oracle);
      for (const variant of variants) {
        const found = disk.fork(variant);
        const known = { ...oracle, tried: [...oracle.tried] };
        await check(found, known);
        await check(found.fork({ kind: "dropped" }), known);
      }
    }
  });
}

test("any failed sync, then a restart, then a power failure", { tags: "slow" }, async () => {
  for (let nth = 1, met = true; met; nth++) {
    const disk = makeDisk(false, false);
    const oracle = newOracle();
    let left = nth;
    disk.fail("sync", "EIO", 1, () => --left === 0);
    await incarnation(disk, oracle).catch((error: unknown) => {
      if (!isStrongroomError(error, "LOG_WRITE_FAILED")) throw error;
    });
    met = left <= 0;
    disk.clearFaults();
    await check(disk, oracle);
    for (const variant of variants)
      await check(disk.fork(variant), { ...oracle, tried: [...oracle.tried] });
    if (!met) expect(nth).toBeGreaterThan(30);
  }
});

test("repeated crashes at random points of recovery", async () => {
  const stops = fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 2, maxLength: 6 });
  const property = fc.property(
    fc.boolean(),
    fc.boolean(),
    fc.integer({ min: 1, max: 150 }),
    stops,
    fc.integer(),
    async (direct, loop, first, later, seed) => {
      const disk = makeDisk(direct, loop);
      const oracle = newOracle();
      disk.stopAfter(first);
      await incarnation(disk, oracle);
      disk.crash({ kind: "torn", seed });
      for (const stop of later) {
        disk.stopAfter(stop);
        await check(disk, oracle);
        disk.crash({ kind: "torn", seed: seed + stop });
      }
      await check(disk, oracle);
    },
  );
  await fc.assert(property, { numRuns: sized(20, 150) });
});
