/**
 * The clock of a node: the system clock, its vote on the group's time, and the operator's
 * confirmation of it. Hazard: a member whose clock is outvoted keeps accepting writes, so nothing
 * that it schedules or records, such as an erasure or a key's age, may depend on that clock.
 * @module
 */
import type { Clock } from "../../base/ports.ts";
import type { ClockVote } from "../../storage/log/cluster-log.ts";
import { clockStepMsMax, correctionMsMax, correctionWaitMs } from "./clock-vote.ts";

export class NodeClock implements Clock {
  /** The machine's own clock. */
  readonly system: Clock;
  /** The wall clock as the members of the group have agreed on it. Null on a single node. */
  agreed: (() => number) | null = null;
  /** True from the operator's confirmation until the clock is stepped by more than an hour. */
  isConfirmed = false;
  /**
   * When the machine has booted, according to the last plausible reading. It changes if the wall
   * clock is stepped, but not during a suspend.
   */
  private bootedMs: number | null = null;
  /** The present step forward, if it exceeds an hour, and the monotonic time of its discovery. */
  private step: { readonly sizeMs: number; readonly sinceMs: number } | null = null;

  constructor(system: Clock) {
    this.system = system;
  }

  nowMs(): number {
    return this.agreed === null ? this.system.nowMs() : this.agreed();
  }
  monotonicMs(): number {
    return this.system.monotonicMs();
  }
  sinceBootMs(): number {
    return this.system.sinceBootMs();
  }

  vote(): ClockVote {
    const wallMs = Math.floor(this.system.nowMs());
    const stepMs = this.bootedMs === null ? 0 : wallMs - this.sinceBootMs() - this.bootedMs;
    if (Math.abs(stepMs) > clockStepMsMax) this.isConfirmed = false;
    if (this.isConfirmed) return { wallMs, wallState: "confirmed" };
    if (stepMs <= clockStepMsMax) {
      this.step = null;
      return { wallMs };
    }
    const nowMs = this.monotonicMs();
    if (this.step === null || Math.abs(stepMs - this.step.sizeMs) > clockStepMsMax)
      this.step = { sizeMs: stepMs, sinceMs: nowMs };
    const isCorrection = stepMs <= correctionMsMax && nowMs - this.step.sinceMs >= correctionWaitMs;
    return isCorrection ? { wallMs } : { wallMs, wallState: "stepped" };
  }

  /** Measures later steps from a plausible reading that has just been taken. */
  accept(wallMs: number): void {
    this.bootedMs = wallMs - this.sinceBootMs();
    this.step = null;
  }

  /** Records that the operator has checked the clock as it is set now. */
  confirm(): void {
    this.accept(this.system.nowMs());
    this.isConfirmed = true;
  }
}
