/**
 * Test helper: a clock and a scheduler whose time passes only when the test advances it.
 * @module
 */
import { setImmediate as immediate } from "node:timers/promises";
import type { Clock, Scheduler } from "../../base/ports.ts";
import { abortable } from "../../base/timeout.ts";

export class ManualTime {
  private ms = 0;
  private readonly timers = new Set<{ readonly atMs: number; readonly fire: () => void }>();

  readonly clock: Clock = {
    nowMs: () => this.ms,
    monotonicMs: () => this.ms,
    sinceBootMs: () => this.ms,
  };

  readonly scheduler: Scheduler = {
    yieldNow: () => immediate(),
    delay: (ms, signal) => {
      const { promise, resolve } = Promise.withResolvers<void>();
      const timer = { atMs: this.ms + ms, fire: resolve };
      this.timers.add(timer);
      return abortable(promise, signal).finally(() => this.timers.delete(timer));
    },
  };

  /** The number of delays that have neither ended nor been aborted. */
  get pendingTimers(): number {
    return this.timers.size;
  }

  /** Advances the time, and fires each timer on the way at its own time. */
  async advance(ms: number): Promise<void> {
    const endMs = this.ms + ms;
    for (;;) {
      await immediate();
      const [next] = [...this.timers].sort((one, other) => one.atMs - other.atMs);
      if (next === undefined || next.atMs > endMs) break;
      this.ms = Math.max(this.ms, next.atMs);
      next.fire();
    }
    this.ms = endMs;
  }
}
