/**
 * Handles consumer groups' references to entries that are being deleted. KEEPREF leaves them
 * pending, DELREF acknowledges them in all groups, and ACKED deletes only entries that every group
 * has read and acknowledged.
 * @module
 */
import { commandPrice } from "../budget.ts";
import { type Group, groupsOf } from "./groups.ts";
import { maxId } from "./ids.ts";
import { type PendingRange, savePendingRanges } from "./pending-range.ts";
import type { Stream } from "./stream.ts";

export const referenceRules = ["keepref", "delref", "acked"] as const;
export type ReferenceRule = (typeof referenceRules)[number];

export class References {
  private readonly rule: ReferenceRule;
  private readonly groups: readonly Group[];
  /** The rule keeps all entries with higher ids. */
  readonly lastFreeId: Buffer = maxId;

  constructor(stream: Stream, rule: ReferenceRule) {
    this.rule = rule;
    this.groups = rule === "keepref" ? [] : groupsOf(stream);
    if (rule !== "acked") return;
    for (const { lastId } of this.groups)
      if (lastId.compare(this.lastFreeId) < 0) this.lastFreeId = lastId;
  }

  /** The maximum number of units that `keeps` and `drop` need for one entry. */
  get units(): number {
    return this.groups.length * commandPrice.streamReference;
  }

  /** True if the rule forbids the deletion of the entry. */
  keeps(id: Buffer): boolean {
    if (this.rule !== "acked") return false;
    return id.compare(this.lastFreeId) > 0 || this.groups.some((group) => group.pending(id));
  }

  /** Sets `marks[n]` to 1 if the rule keeps the n-th id because it is pending. */
  markPending(ids: Buffer, marks: Uint8Array): void {
    if (this.rule !== "acked" || marks.length === 0) return;
    for (const group of this.groups) if (marks.includes(0)) group.markPending(ids, marks);
  }

  /** True if the rule is ACKED, and a group has exactly `count` pending entries in a range. */
  hasPending(count: number, first: Buffer, last: Buffer): boolean {
    if (this.rule !== "acked") return false;
    return this.groups.some((group) => group.pendingBetween(first, last).count === count);
  }

  /** Stores the ranges, and makes each group keep them up to date. */
  remember(stream: Stream, ranges: readonly PendingRange[]): void {
    savePendingRanges(stream, ranges);
    for (const group of this.groups) {
      if (group.isInRange) continue;
      group.isInRange = true;
      group.save();
    }
  }

  /** Call for each entry that is deleted. */
  drop(id: Buffer): void {
    if (this.rule === "delref") for (const group of this.groups) group.acknowledge(id);
  }
}
