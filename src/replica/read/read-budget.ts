/**
 * Limits the reads of this node, which are not in the log. Hazard: the node does nothing else
 * during a read. Each read has the budget of a request, and a time limit, because no other replica
 * needs the same result. Reads that cannot be interrupted share both: those of a transaction, and
 * those that run between the writes of a log entry.
 * @module
 */
import type { Clock } from "../../base/ports.ts";
import { Budget, type Deadline } from "../../state/keyspace/budget.ts";
import { type RequestLimits, widestLimits } from "../../state/keyspace/memory-limits.ts";

/** The part of a budget that a read still gets after others have used the shared one. */
const spareShare = 1 / 4096;
/** After the shared time is over, short reads still get so much work together: about 0.1 s. */
const lateUnitsMax = 20_000_000;
/** Shared reads look at the clock after so much work, even if each of them is short. */
const sharedUnitsMax = 1_000_000;

export class ReadBudget implements Deadline {
  private readonly budget = new Budget();
  private readonly limits: RequestLimits;
  private readonly clock: Clock;
  /** Names the reads that share the budget at present; 0: none. */
  private group = 0;
  private msMax = 0;
  /** Monotonic time of the deadline. It is set at the first look, so short reads need no clock. */
  private endMs: number | null = null;
  /** The count of work at the last look that was in time. */
  private timelyUnits = 0;

  constructor(limits: RequestLimits, clock: Clock) {
    this.limits = limits;
    this.clock = clock;
  }

  /**
   * Begins the read of a client.
   * @param group - The same number for consecutive reads that share the limits; 0: it is alone.
   * @param msMax - 0: no time limit.
   */
  begin(group: number, msMax: number): Budget {
    const { budget } = this;
    const { workBudget: units, memory } = this.limits;
    this.join(group);
    const spare = budget.used < 2 * units ? units * spareShare : 0;
    budget.allow(Math.max(units - budget.used, spare));
    budget.memory = memory;
    this.msMax = msMax;
    const unchecked = budget.used - this.timelyUnits;
    if (msMax === 0) budget.limitTime(null);
    else if (unchecked > sharedUnitsMax && this.hasPassed() && unchecked > lateUnitsMax)
      budget.limitTime(this, 0);
    else budget.limitTime(this);
    return budget;
  }

  /** Begins a read of the node itself, which has no limits. */
  beginOwn(group: number): Budget {
    const { budget } = this;
    this.join(group);
    budget.allow(Number.POSITIVE_INFINITY);
    budget.memory = widestLimits;
    budget.limitTime(null);
    return budget;
  }

  private join(group: number): void {
    if (group !== 0 && group === this.group) return;
    this.group = group;
    this.budget.reset();
    this.endMs = null;
    this.timelyUnits = 0;
  }

  hasPassed(): boolean {
    const nowMs = this.clock.monotonicMs();
    this.endMs ??= nowMs + this.msMax;
    if (nowMs >= this.endMs) return true;
    this.timelyUnits = this.budget.used;
    return false;
  }
}
