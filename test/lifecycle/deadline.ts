/**
 * Decides when a walk gives up waiting. More data allows more time, and so does visible progress.
 * There is still an overall limit, because a copy that starts over forever also shows progress.
 * @module
 */

/** A busy machine needs a minute to start all processes. */
const baseMs = 90_000;
const passesMax = 10;

export class Deadline {
  private readonly passMs: number;
  private readonly beginMs: number;
  private changedMs: number;
  private progress = "";

  /** @param passMs - A generous time for one pass over all data. */
  constructor(passMs: number, beginMs = performance.now()) {
    this.passMs = passMs;
    this.beginMs = beginMs;
    this.changedMs = beginMs;
  }

  /** @param progress - Any text that changes while the work advances. */
  hasPassed(progress: string, nowMs = performance.now()): boolean {
    if (progress !== this.progress) this.changedMs = Math.max(this.changedMs, nowMs);
    this.progress = progress;
    const endMs = Math.min(this.changedMs + this.passMs, this.beginMs + passesMax * this.passMs);
    return nowMs >= endMs + baseMs;
  }
}
