/**
 * Trims a stream. An approximate trim removes only whole nodes, as Redis does, unless it must
 * look at the references to each entry.
 * @module
 */
import { type Budget, commandPrice, price } from "../budget.ts";
import { FreeEntries } from "./free-entries.ts";
import { compareIds } from "./ids.ts";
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

/** The first nodes of a stream, from which a trim removes nothing, and their number of entries. */
interface Untouched {
  readonly nodes: number;
  readonly entries: number;
}

const noNodes: Untouched = { nodes: 0, entries: 0 };

/**
 * @param untouched - The result of `requireTrimBudget`.
 * @returns the number of removed entries.
 */
export function trimStream(stream: Stream, trim: Trim, untouched: Untouched): number {
  const { maxLength, approximate } = trim;
  if (maxLength !== null && stream.length <= maxLength) return 0;
  if (trim.rule !== "keepref") return trimSingly(stream, trim, untouched);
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

/**
 * @param length - Number of entries when the trim runs.
 * @returns the nodes that change, and the nodes that another search need not examine.
 */
function lossesOf(
  stream: Stream,
  trim: Trim,
  references: References,
  length: number,
  skipped: Untouched,
): { losses: Loss[]; untouched: Untouched } {
  const { maxLength, minId, limit } = trim;
  const losses: Loss[] = [];
  const untouched = { ...skipped };
  const free = new FreeEntries(stream, references, skipped.entries);
  let left = length;
  const isDone = (id: Buffer): boolean =>
    (maxLength === null ? compareIds(id, minId) >= 0 : left <= maxLength) ||
    compareIds(id, references.lastFreeId) > 0;
  for (const node of stream.nodes(skipped.nodes)) {
    if (isDone(node.id) || (limit > 0 && length - left + node.live > limit)) break;
    const isWhole = isRemoved(node, trim, left);
    const ids: Buffer[] = [];
    for (const id of free.among(node.live)) {
      if (isDone(id)) break;
      ids.push(id);
      left--;
    }
    if (ids.length > 0 || node.live <= 0) losses.push({ node, ids, isWhole });
    if (!isWhole) break;
    // XADD may still add an entry to the last node.
    if (losses.length > 0 || node === stream.header.tail) continue;
    untouched.nodes++;
    untouched.entries += node.live;
  }
  return { losses, untouched };
}

function trimSingly(stream: Stream, trim: Trim, untouched: Untouched): number {
  const { length } = stream;
  const references = new References(stream, trim.rule);
  const { losses } = lossesOf(stream, trim, references, length, untouched);
  for (const { node, ids, isWhole } of losses) {
    for (const id of ids) references.drop(id);
    stream.trimNode(node, ids, isWhole);
  }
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
 * @returns the nodes that `trimStream` can skip.
 * @throws OverBudget if the request cannot afford the removal.
 */
export function requireTrimBudget(
  budget: Budget,
  stream: Stream,
  trim: Trim,
  added: number,
): Untouched {
  if (trim.rule !== "keepref")
    return budget.reading(() => {
      const { used } = budget;
      const references = new References(stream, trim.rule);
      const { losses, untouched } = lossesOf(
        stream,
        trim,
        references,
        stream.length + added,
        noNodes,
      );
      const count = losses.reduce((sum, { ids }) => sum + ids.length, added);
      // Finding the entries again costs about as much as it just did, at most.
      const units = count * (references.units + 4 * price.search + price.change);
      budget.need(budget.used - used + units + losses.length * commandPrice.streamNode, 0);
      stream.records.requireChangeBudget(count);
      return untouched;
    });
  const count = Math.min(wanted(stream, trim), trim.limit > 0 ? trim.limit : stream.length);
  stream.records.requireRemovalBudget(count);
  return noNodes;
}
