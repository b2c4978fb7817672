/**
 * Trims a stream. An approximate trim removes only whole nodes, as Redis does, unless it must
 * look at the references to each entry. The steps for each node are those of Redis 7.0, because the
 * remaining entries and the price depend on them.
 * @module
 */

import type { Features } from "../../../base/feature-level.ts";
import { type Budget, commandPrice, price } from "../budget.ts";
import { FreeEntries } from "./free-entries.ts";
import { compareIds, idAfter } from "./ids.ts";
import {
  containsId,
  extendRanges,
  joinRanges,
  type PendingRange,
  pendingRangesOf,
} from "./pending-range.ts";
import { type StreamNode, section } from "./records.ts";
import { type ReferenceRule, References } from "./references.ts";
import type { Stream, StreamPrefix } from "./stream.ts";

export interface Trim {
  /** Number of entries to keep. If null, `minId` is used instead. */
  readonly maxLength: number | null;
  /** Entries with lower ids are removed. */
  readonly minId: Buffer;
  readonly approximate: boolean;
  /** Maximum number of entries that an approximate trim removes. 0 means no limit. */
  readonly limit: number;
  readonly rule: ReferenceRule;
}

/** What `requireTrimBudget` passes to `trimStream`. */
interface TrimPlan {
  /** The trim removes nothing from these nodes. */
  readonly untouched: StreamPrefix;
  /** True if the trim uses and maintains the stream's pending ranges. */
  readonly skipsBacklog: boolean;
}

const noNodes: StreamPrefix = { nodes: 0, entries: 0 };
const fromStart: TrimPlan = { untouched: noNodes, skipsBacklog: false };
/** A trim stores new pending ranges if it has examined this many nodes of pending entries. */
const keptNodesMin = 3;

/** @returns the number of removed entries. */
export function trimStream(stream: Stream, trim: Trim, plan: TrimPlan): number {
  const { maxLength, approximate } = trim;
  if (maxLength !== null && stream.length <= maxLength) return 0;
  if (trim.rule !== "keepref") return trimSingly(stream, trim, plan);
  let nodes = 0;
  let entries = 0;
  let partial: StreamNode | null = null;
  stream.visitNodes((node) => {
    const left = stream.length - entries;
    if (maxLength !== null && left <= maxLength) return false;
    if (trim.limit > 0 && entries + node.live > trim.limit) return false;
    if (isRemoved(node, trim, left)) {
      nodes++;
      entries += node.live;
      return true;
    }
    partial = approximate ? null : node;
    return false;
  });
  if (partial !== null) {
    const more = wanted(stream, trim) - entries;
    shrinkNode(stream, partial, more);
    entries += more;
  }
  if (nodes + entries > 0) stream.removeFirst(nodes, entries);
  return entries;
}

/** The entries to remove from one node. */
interface Loss {
  readonly node: StreamNode;
  readonly ids: Buffer[];
  /** The threshold lies beyond the node. */
  readonly isWhole: boolean;
}

/** Finds the entries that a trim with DELREF or ACKED removes. It changes nothing. */
class LossSearch {
  readonly losses: Loss[] = [];
  /** The nodes that another search need not examine. */
  readonly untouched: { nodes: number; entries: number };
  /** The first entries that remain because they are pending, and how many nodes were examined. */
  private readonly kept: PendingRange[] = [];
  private keptNodes = 0;
  private readonly stream: Stream;
  private readonly trim: Trim;
  private readonly references: References;
  private readonly length: number;
  /** The stored ranges that the search has not passed yet. */
  private readonly backlog: PendingRange[];
  private left: number;

  /** @param length - Number of entries when the trim runs. */
  constructor(stream: Stream, trim: Trim, references: References, length: number, plan: TrimPlan) {
    this.stream = stream;
    this.trim = trim;
    this.references = references;
    this.length = this.left = length;
    this.untouched = { ...plan.untouched };
    this.backlog = plan.skipsBacklog ? pendingRangesOf(stream) : [];
    let end = this.search(plan.untouched);
    while (end !== null) end = this.search(stream.prefixBefore(end));
  }

  /** The ranges that the next trim should skip, or null if the stored ones are as good. */
  get newBacklog(): PendingRange[] | null {
    return this.keptNodes < keptNodesMin ? null : joinRanges(this.kept, this.backlog);
  }

  /** @returns the id at which the search must continue, or null if it is complete. */
  private search(skipped: StreamPrefix): Buffer | null {
    const { stream, losses, untouched } = this;
    const free = new FreeEntries(stream, this.references, skipped.entries);
    for (const node of stream.nodes(skipped.nodes)) {
      if (this.isDone(node.id) || this.exceedsLimit(node.live)) break;
      const end = this.skipBacklog(node);
      if (end !== null) return end;
      const isWhole = isRemoved(node, this.trim, this.left);
      const ids: Buffer[] = [];
      for (const id of free.among(node.live)) {
        if (this.isDone(id)) break;
        ids.push(id);
        this.left--;
      }
      if (ids.length > 0 || node.live <= 0) losses.push({ node, ids, isWhole });
      // XADD may still add an entry to the last node.
      if (!isWhole || node === stream.header.tail) break;
      if (ids.length < node.live && compareIds(node.lastId, this.references.lastFreeId) <= 0) {
        extendRanges(this.kept, idAfter(node.lastId) ?? node.lastId, node.live - ids.length);
        this.keptNodes++;
      }
      if (losses.length > 0) continue;
      untouched.nodes++;
      untouched.entries += node.live;
    }
    return null;
  }

  private isDone(id: Buffer): boolean {
    const { maxLength, minId } = this.trim;
    if (compareIds(id, this.references.lastFreeId) > 0) return true;
    return maxLength === null ? compareIds(id, minId) >= 0 : this.left <= maxLength;
  }

  private exceedsLimit(entries: number): boolean {
    return this.trim.limit > 0 && this.length - this.left + entries > this.trim.limit;
  }

  /** Passes a node's range, and those that follow without a gap. @returns their end, or null. */
  private skipBacklog(node: StreamNode): Buffer | null {
    const { backlog } = this;
    while (backlog.length > 0 && compareIds(backlog[0].before, node.lastId) <= 0) backlog.shift();
    if (node.live <= 0) return null;
    let end: Buffer | null = null;
    while (backlog.length > 0 && containsId(backlog[0], end ?? node.id)) {
      const { before, nodeEntriesMax } = backlog[0];
      if (this.mayEndAt(nodeEntriesMax)) break;
      extendRanges(this.kept, before, nodeEntriesMax);
      end = before;
      backlog.shift();
    }
    return end;
  }

  /** As in Redis, a trim ends at a node that has more entries than it may still remove. */
  private mayEndAt(nodeEntries: number): boolean {
    const excess = this.left - (this.trim.maxLength ?? Number.NEGATIVE_INFINITY);
    return excess < nodeEntries || this.exceedsLimit(nodeEntries);
  }
}

function trimSingly(stream: Stream, trim: Trim, plan: TrimPlan): number {
  const { length } = stream;
  const references = new References(stream, trim.rule);
  const { losses, newBacklog } = new LossSearch(stream, trim, references, length, plan);
  for (const { node, ids, isWhole } of losses) {
    for (const id of ids) references.drop(id);
    stream.trimNode(node, ids, isWhole);
  }
  if (plan.skipsBacklog && newBacklog !== null) references.remember(stream, newBacklog);
  return length - stream.length;
}

function isRemoved(node: StreamNode, { maxLength, minId }: Trim, left: number): boolean {
  return maxLength === null ? compareIds(node.lastId, minId) < 0 : left - node.live >= maxLength;
}

/** Number of entries that an exact trim removes. */
function wanted({ length, records }: Stream, { maxLength, minId }: Trim): number {
  if (maxLength !== null) return length - maxLength;
  return records.countBelow(section.entries, minId) - (records.length - length);
}

function shrinkNode(stream: Stream, node: StreamNode, entries: number): void {
  if (entries <= 0) return;
  node.live -= entries;
  node.deleted += entries;
  stream.saveNode(node);
}

/**
 * Call before the first change of a command that trims.
 * @param added - Number of entries that the command adds first.
 * @throws OverBudget if the request cannot afford the removal.
 */
export function requireTrimBudget(
  db: Features & { readonly budget: Budget },
  stream: Stream,
  trim: Trim,
  added: number,
): TrimPlan {
  const { budget } = db;
  if (trim.rule !== "keepref")
    return budget.reading(() => {
      const { used } = budget;
      const references = new References(stream, trim.rule);
      const skipsBacklog = trim.rule === "acked" && db.has("stream-backlog-skipping");
      const plan = { untouched: noNodes, skipsBacklog };
      const length = stream.length + added;
      const { losses, untouched } = new LossSearch(stream, trim, references, length, plan);
      const count = losses.reduce((sum, { ids }) => sum + ids.length, added);
      // Finding the entries again costs about as much as it just did, at most.
      const units = count * (references.units + 4 * price.search + price.change);
      budget.need(budget.used - used + units + losses.length * commandPrice.streamNode, 0);
      stream.records.requireChangeBudget(count);
      return skipsBacklog ? plan : { untouched, skipsBacklog };
    });
  const count = Math.min(wanted(stream, trim), trim.limit > 0 ? trim.limit : stream.length);
  stream.records.requireRemovalBudget(count);
  return fromStart;
}
