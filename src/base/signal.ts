/**
 * Lets several asynchronous functions wait until something has changed. A change before `wait` is
 * called does not count, so callers first check the state, then wait in the same tick.
 * @module
 */
import type { Scheduler } from "./ports.ts";

export class Signal {
  private readonly scheduler: Scheduler;
  private waiting: (() => void)[] = [];

  constructor(scheduler: Scheduler) {
    this.scheduler = scheduler;
  }

  /** Resolves at the next change, or after `ms` milliseconds. */
  wait(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.waiting.push(resolve);
      if (ms !== Number.POSITIVE_INFINITY) void this.scheduler.delay(ms).then(resolve);
    });
  }

  notify(): void {
    const waiting = this.waiting;
    this.waiting = [];
    for (const wake of waiting) wake();
  }
}
