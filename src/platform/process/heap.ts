/**
 * Returns unused memory of the C library's allocator to the system. Blocks that were freed between
 * live blocks stay with the process: the shards of the index grow one by one, and each leaves a
 * hole that is too small for the next, larger shard. Use this only in a program that owns its
 * process.
 * @module
 */

import { readFileSync } from "node:fs";
import { setFlagsFromString } from "node:v8";
import { isCramped, isSmall } from "../../base/memory-budget.ts";
import { loadNative, type NativeHeap } from "../native/native.ts";
import { anonymousBytes, memoryBytes } from "./memory.ts";

/** Time between two checks. A check takes 10 µs, and returning 50 MiB takes half a millisecond. */
const periodMs = 1000;
/** Releasing less than this costs more in subsequent page faults than it saves. */
const leastBytes = 4 * 1024 * 1024;
/** Trim again after this many periods, because the kernel rebuilds huge pages (khugepaged). */
const trustedPeriods = 16;

type Heap = Pick<NativeHeap, "heapFree" | "heapTrim">;

export class HeapTrimmer {
  private readonly heap: Heap;
  /** Free bytes whose pages were already returned. The allocator still counts them as free. */
  private given = 0;
  private periods = 0;

  constructor(heap: Heap) {
    this.heap = heap;
  }

  tick(): void {
    const free = this.heap.heapFree();
    this.given = ++this.periods >= trustedPeriods ? 0 : Math.min(this.given, free);
    if (free - this.given < leastBytes) return;
    this.heap.heapTrim();
    this.given = free;
    this.periods = 0;
  }
}

/**
 * A collection near the memory limit also shrinks the young generation. If that grew again at once,
 * the next collection would follow, and a busy node would spend half of its time on them.
 */
function keepYoungGenerationSmall(limitBytes: number): void {
  const timer = setInterval(() => {
    if (!isCramped(anonymousBytes(), limitBytes)) return;
    setFlagsFromString("--semi-space-growth-factor=1");
    clearInterval(timer);
  }, periodMs).unref();
}

/** Starts trimming for the lifetime of this process. The allocator's part needs the addon. */
export function keepHeapTrim(): void {
  const limitBytes = memoryBytes({ readFile: readFileSync });
  if (isSmall(limitBytes)) keepYoungGenerationSmall(limitBytes);
  const native = loadNative();
  if (native === null) return;
  const trimmer = new HeapTrimmer(native);
  setInterval(() => trimmer.tick(), periodMs).unref();
}
