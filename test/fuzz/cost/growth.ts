/**
 * Watches how far the memory of the process grows during a request, on the heap and outside it. A
 * request cannot be interrupted, so the samples are taken while it pays for its work.
 * @module
 */
import { getHeapStatistics } from "node:v8";
import { collectGarbage } from "../../../src/platform/process/collector.ts";
import { Budget } from "../../../src/state/keyspace/budget.ts";

const unitsPerSample = 100_000;

function usedBytes(): number {
  const heap = getHeapStatistics();
  return heap.used_heap_size + heap.external_memory;
}

function liveBytes(): number {
  collectGarbage();
  return usedBytes();
}

export class GrowthProbe {
  isExceeded = false;
  private readonly bytesMax: number;
  private readonly measure: () => number;
  private lowest = 0;
  /** The size, with garbage, below which no collection is worth its time. */
  private next = 0;

  /** @param counts - "live" needs garbage collections, which are slow. */
  constructor(bytesMax: number, counts: "live" | "with garbage") {
    this.bytesMax = bytesMax;
    this.measure = counts === "live" ? liveBytes : usedBytes;
  }

  watch(work: () => void): void {
    const { pay } = Budget.prototype;
    const sample = (): void => this.sample();
    let unsampled = 0;
    this.lowest = this.measure();
    Budget.prototype.pay = function (units) {
      unsampled += units;
      if (unsampled > unitsPerSample) {
        unsampled = 0;
        sample();
      }
      pay.call(this, units);
    };
    try {
      work();
      sample();
    } finally {
      Budget.prototype.pay = pay;
    }
  }

  private sample(): void {
    const used = usedBytes();
    this.lowest = Math.min(this.lowest, used);
    if (this.isExceeded || used <= Math.max(this.next, this.lowest + this.bytesMax)) return;
    const bytes = this.measure();
    this.isExceeded = bytes > this.lowest + this.bytesMax;
    this.next = bytes + this.bytesMax / 4;
  }
}
