/**
 * Limits the reads of this node, which are not in the log. Hazard: the node does nothing else
 * during a read. Each read has the budget of a request. Reads that cannot be interrupted share one:
 * those of a transaction, and those that run between the writes of a log entry.
 * @module
 */
import { Budget } from "../../state/keyspace/budget.ts";

/** The part of a budget that a read still gets after others have used the shared one. */
const spareShare = 1 / 4096;

export class ReadBudget {
  private readonly budget = new Budget();
  /** Names the reads that share the budget at present; 0: none. */
  private group = 0;

  /**
   * @param units - The budget of a request; Infinity: no limit.
   * @param group - The same number for consecutive reads that share it; 0: this read is alone.
   */
  begin(units: number, group: number): Budget {
    const { budget } = this;
    if (group === 0 || group !== this.group) budget.reset();
    this.group = group;
    const spare = budget.used < 2 * units ? units * spareShare : 0;
    budget.allow(Math.max(units - budget.used, spare));
    return budget;
  }
}
