/**
 * The time of reads. Hazard: a write takes effect at the time of its entry, so a pending write can
 * still renew a key whose deadline has passed since then. A read that reported the key as expired
 * would see it return. See docs/design/data-path.md#the-time-of-a-read.
 * @module
 */
import type { Clock } from "../../base/ports.ts";
import type { ClockGuard } from "../propose/clock-guard.ts";
import type { Proposer } from "../propose/proposer.ts";

/** How long a pending write may keep a key readable after its deadline. */
const overdueMsMax = 1000;

export class ReadClock implements Clock {
  readonly clockGuard: ClockGuard;
  private readonly proposer: Pick<Proposer, "pendingMs">;
  private readonly machine: { readonly timeMs: number };

  constructor(
    clockGuard: ClockGuard,
    proposer: ReadClock["proposer"],
    machine: ReadClock["machine"],
  ) {
    this.clockGuard = clockGuard;
    this.proposer = proposer;
    this.machine = machine;
  }

  nowMs(): number {
    return this.at(this.clockGuard.timeMs);
  }
  monotonicMs(): number {
    return this.clockGuard.monotonicMs();
  }
  sinceBootMs(): number {
    return this.clockGuard.sinceBootMs();
  }

  /** The time of a read, given a recent value of the group's time. */
  at(groupMs: number): number {
    return Math.max(this.machine.timeMs, Math.min(groupMs, this.proposer.pendingMs));
  }
}

/**
 * A key or a field whose deadline is after `readMs`, but not after the result, is overdue: neither
 * its value nor nil is a safe reply.
 * @param latestMs - See `ClockGuard.latestMs`.
 * @returns 0 if `readMs` is recent enough.
 */
export const horizonOf = (readMs: number, latestMs: number): number =>
  latestMs - readMs > overdueMsMax ? latestMs : 0;
