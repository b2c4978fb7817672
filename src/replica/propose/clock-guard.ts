/**
 * Provides the timestamps for log entries, and refuses if the clock is hours away from the expected
 * time. Hazard: the time of the state machine never goes back. One entry from a clock that is hours
 * ahead deletes keys that should live. One from a clock that is hours behind keeps expired keys
 * alive for hours.
 *
 * A single node has no other source of time. It knows the time of its last commit. While the
 * process runs, it also knows the time since boot, which continues during suspend and ignores steps
 * of the wall clock. After a restart this second clock is of no use: if the wall clock is ahead,
 * the node may just have been off. A gap of a day is therefore accepted at startup, and a gap of an
 * hour at other times.
 * @module
 */
import type { Alarm } from "../../base/alarm.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports.ts";
import { SteadyClock } from "./steady-clock.ts";

const hourMs = 3_600_000;
/**
 * Maximum accepted skew, either behind the last commit, or ahead of the time since boot while the
 * process is running.
 */
export const clockStepMsMax = hourMs;
/** Maximum accepted time since the last commit, for the first entry of a process. */
export const clockGapMsMax = 24 * hourMs;
/** Forward steps smaller than this are accepted without a check. */
const glanceMs = 10_000;

interface ClockGuardDeps {
  readonly clock: Clock;
  /** Highest applied timestamp in milliseconds, or 0 if there is none. */
  readonly machineMs: () => number;
  /** Upper limit for the time. By default there is none. */
  readonly ceilingMs?: () => number;
  /** True if the operator trusts the clock. */
  readonly trusted: () => boolean;
  /** Called once when the guard starts refusing writes. */
  readonly alarm: Alarm;
}

export class ClockGuard implements Clock {
  /** Used by reads, which need a time even while writes are refused. */
  readonly steady: SteadyClock;
  private readonly deps: ClockGuardDeps;
  /** The last accepted time, or 0 if there is none. */
  private seenMs = 0;
  /** The last time that was checked and accepted, on both clocks. */
  private wallMs = 0;
  private bootMs = 0;
  private alarmed = false;

  constructor(deps: ClockGuardDeps) {
    this.deps = deps;
    this.steady = new SteadyClock(deps.clock, deps.machineMs, deps.ceilingMs);
  }

  monotonicMs(): number {
    return this.deps.clock.monotonicMs();
  }
  sinceBootMs(): number {
    return this.deps.clock.sinceBootMs();
  }

  /**
   * Never goes backwards, and never stalls.
   * @throws StrongroomError NODE_CLOCK_AHEAD, NODE_CLOCK_BEHIND.
   */
  nowMs(): number {
    const now = this.deps.clock.nowMs();
    if (now < this.seenMs || now - this.seenMs >= glanceMs) this.look(now);
    this.seenMs = now;
    return this.steady.follow();
  }

  /** The reason why an entry cannot currently be timestamped, or null if it can. */
  get refusal(): StrongroomError | null {
    try {
      this.nowMs();
      return null;
    } catch (error) {
      return error as StrongroomError;
    }
  }

  /** True if an entry can currently be timestamped. */
  get sound(): boolean {
    return this.refusal === null;
  }

  private look(now: number): void {
    const { clock, trusted, alarm } = this.deps;
    const boot = clock.sinceBootMs();
    const problem = trusted() ? null : this.problem(now, boot);
    if (problem !== null) {
      // Check on every call until the clock is correct again.
      this.seenMs = Number.POSITIVE_INFINITY;
      if (!this.alarmed) alarm("clock", problem);
      this.alarmed = true;
      throw problem;
    }
    this.alarmed = false;
    this.wallMs = now;
    this.bootMs = boot;
  }

  private problem(now: number, boot: number): StrongroomError | null {
    const last = this.deps.machineMs();
    if (last === 0) return null;
    if (last - now > clockStepMsMax)
      return new StrongroomError("NODE_CLOCK_BEHIND", problemOf(last - now, "behind"));
    const ahead =
      this.wallMs === 0
        ? now - last > clockGapMsMax
        : // A clock step is harmless if the new time is close to the last commit.
          now - this.wallMs - (boot - this.bootMs) > clockStepMsMax && now - last > clockStepMsMax;
    return ahead
      ? new StrongroomError("NODE_CLOCK_AHEAD", problemOf(now - last, "ahead of"))
      : null;
  }
}

/** This text appears in the error reply to a refused write. */
function problemOf(ms: number, relation: "behind" | "ahead of"): string {
  const hours = (ms / hourMs).toFixed(1);
  return (
    `writes are refused: the system clock is ${hours} hours ${relation} the last commit; ` +
    "if it is right, run CONFIG SET clock trusted"
  );
}
