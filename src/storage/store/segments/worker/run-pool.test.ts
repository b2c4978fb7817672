// Goal: runs reuse memory, and memory that only a large run needed is released.
import { beforeEach, expect, test } from "vitest";
import type { RunMemory, SegmentRun } from "./run.ts";
import { RunPool } from "./run-pool.ts";

const MiB = 1024 * 1024;
/** Sizes of the released memory ranges. */
let given: number[] = [];
let atOnce = true;
beforeEach(() => {
  given = [];
  atOnce = true;
});

// The pages are never touched, so they take no real memory.
const memory: RunMemory = {
  alignedBuffer: (bytes) => Buffer.from(new SharedArrayBuffer(bytes) as never),
  releasePages: ({ length }) => given.push(length) > 0 && atOnce,
};

function use(runs: RunPool, bytes: number): SegmentRun {
  const run = runs.acquire(0);
  run.bytes = bytes;
  runs.release(run);
  return run;
}

test("runs: memory is reused, and memory that is too small is released", () => {
  const runs = new RunPool(memory, 4096);
  const first = runs.acquire(10_000);
  first.bytes = 9000;
  runs.release(first);
  expect([first.bytes, first.touched]).toEqual([0, 9000]);
  const second = runs.acquire(100);
  expect(second).toBe(first);
  second.bytes = 50;
  runs.release(second);
  expect(given).toEqual([]);
  expect(runs.acquire(50_000)).not.toBe(first);
  expect(given).toEqual([first.buffer.length]);
});

test("runs: after a large run only as much memory is kept as ordinary runs need", () => {
  const runs = new RunPool(memory, 80 * MiB);
  const large = use(runs, 78 * MiB);
  expect(use(runs, 79 * MiB)).toBe(large);
  expect(given).toEqual([]);
  expect(use(runs, 70 * MiB - 1)).toBe(large);
  expect([large.touched, given]).toEqual([70 * MiB, [9 * MiB]]);
  expect(use(runs, MiB)).toBe(large);
  expect([large.touched, given]).toEqual([64 * MiB, [9 * MiB, 6 * MiB]]);
  expect(use(runs, MiB)).toBe(large);
  expect(given.length).toBe(2);
});

test("runs: the size before compression determines how much memory is kept", () => {
  const runs = new RunPool(memory, 80 * MiB);
  const large = runs.acquire(0);
  large.bytes = 78 * MiB;
  large.shorten(MiB);
  expect([large.bytes, large.used]).toEqual([MiB, 78 * MiB]);
  runs.release(large);
  expect([large.touched, given]).toEqual([78 * MiB, []]);
  use(runs, 2 * MiB);
  expect([large.touched, given]).toEqual([64 * MiB, [14 * MiB]]);
});

test("runs: if pages cannot be released, rarely used memory is replaced", () => {
  atOnce = false;
  const runs = new RunPool(memory, 80 * MiB);
  const large = use(runs, 72 * MiB);
  expect(use(runs, 18 * MiB)).toBe(large);
  expect(use(runs, 18 * MiB - 1)).toBe(large);
  expect(large.touched).toBe(72 * MiB);
  expect(runs.acquire(0)).not.toBe(large);
});

test("runs: only one unused run is kept", () => {
  const runs = new RunPool(memory, 4096);
  const one = runs.acquire(0);
  const other = runs.acquire(0);
  runs.release(one);
  runs.release(other);
  expect(given).toEqual([other.buffer.length]);
  expect(runs.acquire(0)).toBe(one);
});

test.for([
  [192, 2],
  [512, 8],
])("runs: with %i MiB, %i MiB of a run of 8 MiB are kept", ([mebibytes, kept]) => {
  const runs = new RunPool(memory, 16 * MiB, mebibytes * MiB);
  use(runs, 8 * MiB);
  expect(use(runs, MiB).touched).toBe(kept * MiB);
});
