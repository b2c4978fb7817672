// Goal: free memory between live blocks is returned to the system, and the allocator is not trimmed
// again for memory that is already returned.
// Method: a scripted allocator, and the real one.
import { expect, test } from "vitest";
import { loadNative } from "../native/native.ts";
import { HeapTrimmer } from "./heap.ts";

const mebibyte = 1 << 20;

test("heap: the heap is trimmed only after more memory became free", () => {
  let free = 0;
  let trims = 0;
  const trimmer = new HeapTrimmer({ heapFree: () => free, heapTrim: () => void trims++ });
  /** [free MiB, expected number of trims] */
  const steps: [number, number][] = [
    [3, 0],
    [4, 1],
    [4, 1],
    [7, 1],
    [9, 2],
    [1, 2],
    [4, 2],
    [5, 3],
  ];
  for (const [mebibytes, wanted] of steps) {
    free = mebibytes * mebibyte;
    trimmer.tick();
    expect([mebibytes, trims]).toEqual([mebibytes, wanted]);
  }
});

test("heap: the heap is trimmed again after a while, even without new free memory", () => {
  let trims = 0;
  const trimmer = new HeapTrimmer({ heapFree: () => 5 * mebibyte, heapTrim: () => void trims++ });
  const after = [1, 15, 1, 15, 1].map((ticks) => {
    for (let n = 0; n < ticks; n++) trimmer.tick();
    return trims;
  });
  expect(after).toEqual([1, 1, 2, 2, 3]);
});

const native = loadNative()!;

test("heap: holes between live blocks are returned to the system", {
  tags: ["addon", "glibc"],
}, () => {
  // Smaller than the blocks that the allocator maps separately.
  const blocks: (ArrayBuffer | null)[] = [];
  for (let n = 0; n < 2000; n++) {
    const block = new ArrayBuffer(60_000);
    new Uint8Array(block).fill(1);
    blocks.push(block);
  }
  const before = process.memoryUsage.rss();
  const free = native.heapFree();
  for (let n = 0; n < blocks.length; n += 2) (blocks[n] as ArrayBuffer).transfer(0);
  expect(native.heapFree() - free).toBeGreaterThan(50 * mebibyte);
  native.heapTrim();
  expect(before - process.memoryUsage.rss()).toBeGreaterThan(40 * mebibyte);
  for (const block of blocks) if (block?.byteLength) expect(new Uint8Array(block)[59_999]).toBe(1);
});
