/**
 * The times at which documents expire. A key or a hash field expires without a log entry, so the
 * index has to find these documents itself. The earliest time of each block of ids lets it skip
 * most of them.
 * @module
 */
import type { MemoryMeter } from "../structures/memory-meter.ts";

const blockIds = 1024;

export class Deadlines {
  /** No deadline is earlier than this time. */
  earliestMs = Infinity;
  private readonly meter: MemoryMeter;
  private times = new Float64Array(0);
  /** No deadline in a block is earlier than its entry here. */
  private blockTimes = new Float64Array(0);

  constructor(meter: MemoryMeter) {
    this.meter = meter;
  }

  /** @param timeMs - Milliseconds since 1970, or 0 to remove the deadline. */
  set(doc: number, timeMs: number): void {
    if (timeMs === 0) {
      if (doc < this.times.length) this.times[doc] = Infinity;
      return;
    }
    const block = Math.floor(doc / blockIds);
    this.times = this.meter.grow(this.times, (block + 1) * blockIds, Infinity);
    this.blockTimes = this.meter.grow(this.blockTimes, block + 1, Infinity);
    this.times[doc] = timeMs;
    this.blockTimes[block] = Math.min(this.blockTimes[block], timeMs);
    this.earliestMs = Math.min(this.earliestMs, timeMs);
  }

  /**
   * Removes and visits the deadlines that have passed, but in no more than `blocksMax` blocks. Some
   * may remain if `earliestMs` has still passed afterwards.
   */
  takeDue(nowMs: number, blocksMax: number, visit: (doc: number) => void): void {
    const { times, blockTimes } = this;
    if (nowMs < this.earliestMs) return;
    this.earliestMs = Infinity;
    for (let block = 0, left = blocksMax; block < blockTimes.length; block++) {
      if (blockTimes[block] <= nowMs && left-- > 0) {
        blockTimes[block] = Infinity;
        for (let doc = block * blockIds; doc < (block + 1) * blockIds; doc++) {
          if (times[doc] > nowMs) blockTimes[block] = Math.min(blockTimes[block], times[doc]);
          else {
            times[doc] = Infinity;
            visit(doc);
          }
        }
      }
      this.earliestMs = Math.min(this.earliestMs, blockTimes[block]);
    }
  }
}
