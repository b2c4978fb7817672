/**
 * Returns unused memory of the C library's allocator to the system. Blocks that were freed between
 * live blocks stay with the process: the shards of the index grow one by one, and each leaves a
 * hole that is too small for the next, larger shard. Use this only in a program that owns its
 * process.
 * @module
 */
import { loadNative, type NativeHeap } from "../native/native.ts";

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

/** Starts trimming for the lifetime of this process. Does nothing without the addon. */
export function keepHeapTrim(): void {
  const native = loadNative();
  if (native === null) return;
  const trimmer = new HeapTrimmer(native);
  setInterval(() => trimmer.tick(), periodMs).unref();
}
