/**
 * Trims a stream. An approximate trim removes only whole nodes, as Redis does, unless it must
 * look at the references to each entry.
 * @module
 */
import { type Budget, price } from "../budget.ts";
import { type StreamNode, section } from "./records.ts";
import { type ReferenceRule, References } from "./references.ts";
import type { Stream } from "./stream.ts";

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

/** @returns the number of removed entries. */
export function trimStream(stream: Stream, trim: Trim): number {
  const { maxLength, approximate } = trim;
  if (maxLength !== null && stream.length <= maxLength) return 0;
  if (trim.rule !== "keepref") return trimSingly(stream, trim);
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

/** @param length - Number of entries when the trim runs. */
function lossesOf(stream: Stream, trim: Trim, references: References, length: number): Loss[] {
  const { maxLength, minId, limit } = trim;
  const losses: Loss[] = [];
  let left = length;
  const isDone = (id: Buffer): boolean =>
    (maxLength === null ? id.compare(minId) >= 0 : left <= maxLength) ||
    id.compare(references.lastFreeId) > 0;
  for (const node of stream.nodes()) {
    if (isDone(node.id) || (limit > 0 && length - left + node.live > limit)) break;
    const loss: Loss = { node, ids: [], isWhole: isRemoved(node, trim, left) };
    losses.push(loss);
    for (const id of stream.idsIn(stream.range(node.id, node.lastId))) {
      if (isDone(id)) break;
      if (references.keeps(id)) continue;
      loss.ids.push(id);
      left--;
    }
    if (!loss.isWhole) break;
  }
  return losses;
}

function trimSingly(stream: Stream, trim: Trim): number {
  const { length } = stream;
  const references = new References(stream, trim.rule);
  for (const { node, ids, isWhole } of lossesOf(stream, trim, references, length)) {
    for (const id of ids) references.drop(id);
    stream.trimNode(node, ids, isWhole);
  }
  return length - stream.length;
}

function isRemoved(node: StreamNode, { maxLength, minId }: Trim, left: number): boolean {
  return maxLength === null ? node.lastId.compare(minId) < 0 : left - node.live >= maxLength;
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
export function requireTrimBudget(budget: Budget, stream: Stream, trim: Trim, added: number): void {
  if (trim.rule !== "keepref") {
    budget.reading(() => {
      const references = new References(stream, trim.rule);
      const losses = lossesOf(stream, trim, references, stream.length + added);
      const count = losses.reduce((sum, { ids }) => sum + ids.length, added);
      // Finding the entries again will cost as much as it just did.
      const seen = losses.reduce((sum, { node }) => sum + node.live, added);
      budget.need(seen * (references.units + 4 * price.search) + count * price.change, 0);
      stream.records.requireChangeBudget(count);
    });
    return;
  }
  const count = Math.min(wanted(stream, trim), trim.limit > 0 ? trim.limit : stream.length);
  stream.records.requireRemovalBudget(count);
}
