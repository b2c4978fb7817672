/**
 * The system clock, with backward steps smoothed out. After such a step, time continues on the
 * monotonic clock, slightly slower, until the system clock has caught up. Hazard: if time stopped
 * for the length of the step, a lock with a TTL of a second would be held for that long.
 * @module
 */
import type { Clock } from "../../base/ports.ts";

/**
 * Clock rate after a backward step, relative to real time. It is below 1 so that the system clock
 * can catch up, which takes 160 minutes for a 10-minute step. During that time a TTL lasts at most
 * a fifteenth longer.
 */
const speedMin = 15 / 16;

export class SteadyClock implements Clock {
  private readonly clock: Clock;
  private readonly machineMs: () => number;
  private readonly ceilingMs: () => number;
  /**
   * A previously returned time, including its fraction, and the monotonic time at which it was
   * read.
   */
  private baseMs = 0;
  private baseMonotonicMs = 0;

  /**
   * @param machineMs - Highest applied timestamp in milliseconds, or 0 if there is none.
   * @param ceilingMs - Upper limit, unless the state machine is ahead of it.
   */
  constructor(clock: Clock, machineMs: () => number, ceilingMs: () => number = () => Infinity) {
    this.clock = clock;
    this.machineMs = machineMs;
    this.ceilingMs = ceilingMs;
  }

  /** Never earlier than the state machine's time. */
  nowMs(): number {
    return this.limited(Math.max(this.clock.nowMs(), this.leastMs(this.clock.monotonicMs())));
  }

  /**
   * Like `nowMs`, but later readings continue from this one, even if the system clock is set back.
   */
  follow(): number {
    const monotonic = this.clock.monotonicMs();
    this.baseMs = Math.max(this.clock.nowMs(), this.leastMs(monotonic));
    this.baseMonotonicMs = monotonic;
    return this.limited(this.baseMs);
  }

  private limited(ms: number): number {
    return Math.floor(Math.min(ms, Math.max(this.ceilingMs(), this.machineMs())));
  }

  monotonicMs(): number {
    return this.clock.monotonicMs();
  }
  sinceBootMs(): number {
    return this.clock.sinceBootMs();
  }

  private leastMs(monotonic: number): number {
    const least = this.baseMs + (monotonic - this.baseMonotonicMs) * speedMin;
    const machine = this.machineMs();
    if (least >= machine) return least;
    this.baseMs = machine;
    this.baseMonotonicMs = monotonic;
    return machine;
  }
}
