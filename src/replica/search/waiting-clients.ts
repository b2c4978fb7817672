/**
 * The clients that are waiting for an index: queries until it is current, and writes until it has
 * caught up. They wait through their `DiskWait`, so their command has had no effect, and is
 * repeated with all its checks.
 * @module
 */
import type { Clock, Scheduler } from "../../base/ports.ts";
import type { DiskWait } from "../api/disk-wait.ts";

/** The longest that one command waits, over all its attempts. */
const waitMsMax = 5000;
/** The same while a long document is indexed, because one upload must not make commands fail. */
const longWaitMsMax = 30_000;

interface Waiter {
  readonly wait: DiskWait;
  readonly mayResume: () => boolean;
  /** On the monotonic clock. */
  readonly deadlineMs: number;
  readonly timer: AbortController;
}

export class WaitingClients {
  private readonly clock: Pick<Clock, "monotonicMs">;
  private readonly scheduler: Scheduler;
  private readonly waiters = new Set<Waiter>();
  /** The client whose command is being repeated, with the time that it has left. */
  private repeated: { readonly wait: DiskWait; readonly deadlineMs: number } | null = null;

  constructor(clock: Pick<Clock, "monotonicMs">, scheduler: Scheduler) {
    this.clock = clock;
    this.scheduler = scheduler;
  }

  get isEmpty(): boolean {
    return this.waiters.size === 0;
  }

  /** Makes a client wait. @returns false if its command has already waited too long. */
  add(wait: DiskWait, mayResume: () => boolean, isLong: boolean): boolean {
    const nowMs = this.clock.monotonicMs();
    const firstMs = nowMs + (isLong ? longWaitMsMax : waitMsMax);
    const deadlineMs = this.repeated?.wait === wait ? this.repeated.deadlineMs : firstMs;
    if (deadlineMs <= nowMs) return false;
    const waiter = { wait, mayResume, deadlineMs, timer: new AbortController() };
    this.waiters.add(waiter);
    wait.isWaiting = true;
    const expire = (): void => this.resume(waiter, nowMs);
    this.scheduler.delay(deadlineMs - nowMs, waiter.timer.signal).then(expire, () => {});
    return true;
  }

  /** Must be called outside of any command. */
  resumeReady(): void {
    for (const waiter of [...this.waiters])
      if (waiter.mayResume()) this.resume(waiter, waiter.deadlineMs);
  }

  private resume(waiter: Waiter, deadlineMs: number): void {
    const { wait, timer } = waiter;
    if (!this.waiters.delete(waiter)) return;
    timer.abort();
    wait.isWaiting = false;
    this.repeated = { wait, deadlineMs };
    try {
      wait.resume();
    } finally {
      this.repeated = null;
    }
  }
}
