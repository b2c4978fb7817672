/**
 * Trims a stream. An approximate trim removes only whole nodes, as Redis does.
 * @module
 */
import { type StreamNode, section } from "./records.ts";
import type { Stream } from "./stream.ts";

export interface Trim {
  /** Number of entries that remain; null: `minId` decides. */
  readonly maxLength: number | null;
  /** Entries with lower ids are removed. */
  readonly minId: Buffer;
  readonly approximate: boolean;
  /** Most entries that an approximate trim removes; 0: no limit. */
  readonly limit: number;
}

/** @returns the number of removed entries. */
export function trimStream(stream: Stream, trim: Trim): number {
  const { maxLength, approximate } = trim;
  if (maxLength !== null && stream.length <= maxLength) return 0;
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
 * Call it before the first change of a command that trims.
 * @throws OverBudget if the request cannot afford the removal.
 */
export function needTrim(stream: Stream, trim: Trim): void {
  const count = Math.min(wanted(stream, trim), trim.limit > 0 ? trim.limit : stream.length);
  stream.records.needRemoval(count);
}
