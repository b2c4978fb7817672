/**
 * Lets several asynchronous functions wait until something has changed. A change before `wait` is
 * called does not count, so callers first check the state, then wait in the same tick.
 * @module
 */
import type { Scheduler } from "./ports.ts";
import { timerCancelled } from "./timeout.ts";

export class Signal {
  private readonly scheduler: Scheduler;
  private readonly waiting = new Set<() => void>();

  constructor(scheduler: Scheduler) {
    this.scheduler = scheduler;
  }

  /** Resolves at the next change, or after `ms` milliseconds. */
  wait(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = ms === Number.POSITIVE_INFINITY ? null : new AbortController();
      const wake = (): void => {
        this.waiting.delete(wake);
        timer?.abort(timerCancelled);
        resolve();
      };
      this.waiting.add(wake);
      if (timer !== null) this.scheduler.delay(ms, timer.signal).then(wake, () => {});
    });
  }

  notify(): void {
    for (const wake of this.waiting) wake();
  }
}
