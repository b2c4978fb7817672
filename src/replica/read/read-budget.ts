/**
 * Limits the reads of this node, which are not in the log. Hazard: the node does nothing else
 * during a read. Each read has the budget of a request, and a time limit, because no other replica
 * needs the same result. Reads that cannot be interrupted share both limits. These are the reads of
 * a transaction, and reads that run between the writes of a log entry.
 * @module
 */
import type { Clock } from "../../base/ports.ts";
import { Budget, type Deadline } from "../../state/keyspace/budget.ts";
import { type RequestLimits, widestLimits } from "../../state/keyspace/memory-limits.ts";

/** The fraction of a budget that a read still gets after others have used up the shared one. */
const spareShare = 1 / 4096;
/**
 * Total work that short reads may still do after the shared time limit has passed (about 0.1 s).
 */
const lateUnitsMax = 20_000_000;
/** Units of work after which shared reads check the clock, even if each of them is short. */
const sharedUnitsMax = 1_000_000;

export class ReadBudget implements Deadline {
  private readonly budget = new Budget();
  private readonly limits: RequestLimits;
  private readonly clock: Clock;
  /** Identifies the reads that currently share the budget, or 0 if there are none. */
  private group = 0;
  private msMax = 0;
  /** Monotonic time of the deadline. It is set at the first check, so short reads need no clock. */
  private endMs: number | null = null;
  /** The work counter at the last check before the deadline. */
  private timelyUnits = 0;

  constructor(limits: RequestLimits, clock: Clock) {
    this.limits = limits;
    this.clock = clock;
  }

  /**
   * Begins a client's read.
   * @param group - The same number for consecutive reads that share the limits, or 0 for a
   *   standalone read.
   * @param msMax - The time limit, or 0 for none.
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

  /** Begins one of the node's own reads, which have no limits. */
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
