/**
 * Test helpers: segment logs on in-memory disks, and disks created from files.
 * @module
 */
import { dirname } from "node:path";
import { expect } from "vitest";
import type { Clock } from "../../../base/ports.ts";
import { systemScheduler as scheduler } from "../../../platform/process/scheduler.ts";
import { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import type { SegmentLogLimits } from "../segments/limits.ts";
import { openSegmentLog, type SegmentLog } from "../segments/open.ts";
import { appendOne, numbered, type Outcome } from "../suite.ts";

export const directory = "/data/log";
export const identity = { cluster: Buffer.alloc(16, 7), group: 3 };
const smallLimits = { fileBytes: 32 * 1024, batchBytesMax: 16 * 1024, freeFilesMax: 2 };

/** A clock on which writes take no time, so small ones run on the event loop. */
export const stoppedClock: Clock = { nowMs: () => 0, monotonicMs: () => 0, sinceBootMs: () => 0 };

export function openOn(
  disk: MemoryDisk,
  limits: Partial<SegmentLogLimits> = {},
  clock?: Clock,
): SegmentLog {
  const all = { ...smallLimits, ...limits };
  const timed = clock === undefined ? {} : { clock };
  return openSegmentLog({ disk, directory, scheduler, limits: all, ...timed, ...identity });
}

export type Files = ReadonlyMap<string, Buffer>;

/** Creates a disk that durably holds exactly these files. */
export function diskWith(files: Files): MemoryDisk {
  const disk = new MemoryDisk();
  disk.makeDirectory(directory);
  for (const [path, bytes] of files) {
    const file = disk.open(path, { mode: "create" });
    file.write(bytes, 0);
    file.sync();
    file.close();
    disk.syncDirectory(dirname(path));
  }
  return disk;
}

/** Copies all entries, in order. */
export function entriesOf(log: SegmentLog): Buffer[] {
  const found: Buffer[] = [];
  for (const { index, entry } of log.read(log.first)) {
    expect(index).toBe(log.first + found.length);
    found.push(Buffer.from(entry));
  }
  return found;
}

/** Appends entries numbered from `first` on, one batch each. */
export async function appendNumbered(
  log: SegmentLog,
  first: number,
  sizes: readonly number[],
): Promise<Outcome[]> {
  const outcomes: Outcome[] = [];
  for (const bytes of sizes)
    outcomes.push(await appendOne(log, numbered(first + outcomes.length, bytes)));
  return outcomes;
}
