/**
 * The system clock, without its steps back. After such a step, time continues on the monotonic
 * clock, slightly slower, until the system clock has caught up. Hazard: if time stood still for as
 * long as the step, a lock with a TTL of a second would be held for that long.
 * @module
 */
import type { Clock } from "../../base/ports.ts";

/**
 * Speed after a step back, as a share of real time. It is below 1, so that the system clock can
 * catch up: 10 minutes take 160 minutes. A TTL lasts at most a fifteenth longer meanwhile.
 */
const speedMin = 15 / 16;

export class SteadyClock implements Clock {
  private readonly clock: Clock;
  private readonly machineMs: () => number;
  private readonly ceilingMs: () => number;
  /** A time that was in use, with its fraction, and its moment on the monotonic clock. */
  private baseMs = 0;
  private baseMonotonicMs = 0;

  /**
   * @param machineMs - Greatest applied timestamp in milliseconds; 0 if there is none.
   * @param ceilingMs - Upper limit, unless the state machine is ahead of it.
   */
  constructor(clock: Clock, machineMs: () => number, ceilingMs: () => number = () => Infinity) {
    this.clock = clock;
    this.machineMs = machineMs;
    this.ceilingMs = ceilingMs;
  }

  /** Never less than the time of the state machine. */
  nowMs(): number {
    return this.limited(Math.max(this.clock.nowMs(), this.leastMs(this.clock.monotonicMs())));
  }

  /** As `nowMs`. Later readings continue from this one, even if the system clock is set back. */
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
