/**
 * Decides whether a durable write runs on the event loop or on a thread. Handing a write to a
 * thread costs two context switches, which take longer than a small write to a fast disk. However,
 * a write on the event loop blocks all clients, so it is used only if this write and the recent
 * ones are small, because then few clients are waiting, and only while such writes are fast. A slow
 * disk is retried on the event loop only occasionally.
 * @module
 */
import type { Clock } from "../../../base/ports.ts";

/** Writes above this size run on a thread, as do small ones while the mean size is above it. */
const loopBytesMax = 64 * 1024;
/**
 * Maximum mean time of a write on the event loop. Handing a write to a thread takes about 0.05 ms.
 */
const loopMsMax = 0.5;
/**
 * Caps the time that a single write contributes to the mean, so that one outlier has little effect.
 */
const writeMsMax = 2;
/** A write that takes this long is a stall rather than an outlier, so the next ones do not try. */
const stallMs = 500;
/** Number of writes on a thread after the disk was slow. Doubled each time it is still slow. */
const restWritesMin = 64;
const restWritesMax = 4096;
/**
 * Number of writes on the event loop without a slow period after which the backoff is reset to its
 * minimum.
 */
const soundWrites = 64;
/** Weights of the newest write in the moving averages. */
const sizeShare = 1 / 8;
const msShare = 1 / 16;

export class InlineWritePolicy {
  private readonly clock: Clock | null;
  private meanBytes = 0;
  private meanMs = 0;
  private rest = 0;
  private restNext = restWritesMin;
  private sound = 0;

  /** @param clock - If null, every write runs on a thread. */
  constructor(clock: Clock | null) {
    this.clock = clock;
  }

  /** Returns true if a write of `bytes` would run on the event loop now. */
  likesLoop(bytes: number): boolean {
    return (
      this.clock !== null && this.rest === 0 && Math.max(bytes, this.meanBytes) <= loopBytesMax
    );
  }

  /** Accounts for a write of `bytes`. @returns True if it should run on the event loop. */
  onLoop(bytes: number): boolean {
    this.meanBytes += (bytes - this.meanBytes) * sizeShare;
    if (this.likesLoop(bytes)) return true;
    this.rest = Math.max(0, this.rest - 1);
    return false;
  }

  /** Runs a write on the event loop and measures its time for later decisions. */
  measure(write: () => void): void {
    const begin = this.clock?.monotonicMs() ?? 0;
    write();
    const ms = (this.clock?.monotonicMs() ?? 0) - begin;
    this.meanMs += (Math.min(ms, writeMsMax) - this.meanMs) * msShare;
    if (this.meanMs > loopMsMax || ms >= stallMs) this.slow();
    else if (++this.sound >= soundWrites) this.restNext = restWritesMin;
  }

  private slow(): void {
    this.rest = this.restNext;
    this.restNext = Math.min(this.restNext * 2, restWritesMax);
    this.sound = 0;
    // A few more writes then show whether the disk is still slow.
    this.meanMs = loopMsMax / 2;
  }
}
