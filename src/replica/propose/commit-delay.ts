/**
 * Makes fewer and larger entries for etcd, in which most of the cost is per entry. Clients that
 * wait for each reply send their next writes soon after an entry has been answered. If the next
 * entry waits for them, all of them share it, instead of taking turns in several small entries.
 * Compare `commit_delay` in PostgreSQL.
 *
 * Hazard: writes that arrive independently of the replies would only be delayed. Two signs tell
 * them apart. The number of waiting clients limits the pending writes, so the delay is attempted
 * only if those often reach the same peak. It stays on only while few writes arrive during an
 * append.
 * @module
 */
import type { Clock, Scheduler } from "../../base/ports.ts";

/** Nothing is delayed while fewer writes than this are pending. */
const writesMin = 8;
/** Beyond this size, an entry's cost depends on its bytes. */
const batchBytesMax = 64 << 10;
/** A delay is also never longer than the last append. */
const delayMsMax = 10;
/** The share of the pending writes that must return to end the delay. */
const expectedShare = 0.9;
/** An entry counts as a failure if it holds less than this share of the pending writes. */
const sharedShareMin = 0.75;
/** The delay is turned off when its credit is spent. Each success adds 1, each failure takes 1. */
const creditAtStart = 3;
const creditMax = 6;
/** Number of entries until the next attempt. It doubles after each attempt that has failed. */
const backoffMin = 32;
const backoffMax = 2048;
/** An attempt requires this share of the recent entries to have come close to the peak. */
const peakShareMin = 0.3;
/** Per entry: the decay of the peak, and the weight in the moving average of that share. */
const peakDecay = 0.998;
const newestWeight = 1 / 16;

export class CommitDelay {
  private readonly clock: Clock;
  private readonly scheduler: Scheduler;
  private peak = writesMin;
  private peakShare = 0;
  private credit = 0;
  private backoff = backoffMin;
  private entriesUntilAttempt = backoffMin;
  /** The open batch waits for this many writes, but only until `endMs`. */
  private expectedWrites = 0;
  private endMs = 0;
  private hasTimer = false;

  constructor(clock: Clock, scheduler: Scheduler) {
    this.clock = clock;
    this.scheduler = scheduler;
  }

  /**
   * Call when an entry has been answered.
   * @param writes - The number of its writes.
   * @param bytes - Their size.
   * @param pending - Their number, plus all writes that were submitted later.
   * @param sentMs - The monotonic time of its append.
   */
  answered(writes: number, bytes: number, pending: number, sentMs: number): void {
    this.peak = Math.max(pending, this.peak * peakDecay, writesMin);
    const isAtPeak = pending >= this.peak * expectedShare;
    this.peakShare += (Number(isAtPeak) - this.peakShare) * newestWeight;
    if (this.credit > 0) this.judge(writes >= Math.max(writesMin, pending * sharedShareMin));
    else if (--this.entriesUntilAttempt <= 0 && this.peakShare >= peakShareMin)
      this.credit = creditAtStart;
    const wouldFit = bytes * pending <= batchBytesMax * writes;
    const isOn = this.credit > 0 && pending >= writesMin && wouldFit;
    this.expectedWrites = isOn ? pending * expectedShare : 0;
    if (!isOn) return;
    const nowMs = this.clock.monotonicMs();
    this.endMs = nowMs + Math.min(delayMsMax, nowMs - sentMs);
  }

  private judge(isSuccess: boolean): void {
    this.credit = Math.min(this.credit + (isSuccess ? 1 : -1), creditMax);
    if (this.credit === creditMax) this.backoff = backoffMin;
    if (this.credit > 0) return;
    this.entriesUntilAttempt = this.backoff;
    this.backoff = Math.min(2 * this.backoff, backoffMax);
  }

  /**
   * Holds the open batch open, if more writes are expected. Call again after a write, an answer, or
   * `wake`.
   * @param isBusy - True while an entry has not been answered.
   * @returns false if the batch should be proposed now.
   */
  holdOpen(writes: number, bytes: number, isBusy: boolean, wake: () => void): boolean {
    if (writes === 0 || writes >= this.expectedWrites || bytes > batchBytesMax) return false;
    if (isBusy) return true;
    const leftMs = this.endMs - this.clock.monotonicMs();
    if (leftMs > 0 && !this.hasTimer) void this.wakeAfter(leftMs, wake);
    return leftMs > 0;
  }

  private async wakeAfter(ms: number, wake: () => void): Promise<void> {
    this.hasTimer = true;
    await this.scheduler.delay(ms);
    this.hasTimer = false;
    wake();
  }
}
