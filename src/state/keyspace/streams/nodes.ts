/**
 * Decides where Redis would begin a new listpack for the entries of a stream. The parameters
 * stream-node-max-bytes and stream-node-max-entries limit its size.
 * @module
 */
import type { EncodingLimits } from "../encoding-limits.ts";
import { type NewEntry, namesHashOf } from "./entry.ts";
import { idDistance } from "./ids.ts";
import { emptyPackBytes, packedInteger } from "./packed.ts";
import type { StreamNode } from "./records.ts";

export type NodeLimits = Pick<EncodingLimits, "streamNodeBytes" | "streamNodeEntries">;

/**
 * Accounts for a new entry in the last node, or in a new node.
 * @param tail - The last node, which is updated if it has space, or null if there is none.
 * @returns the node that holds the entry.
 */
export function appendToNode(
  tail: StreamNode | null,
  id: Buffer,
  entry: NewEntry,
  limits: NodeLimits,
): StreamNode {
  if (tail === null || !hasRoom(tail, entry, limits)) return newNode(id, entry);
  tail.bytes += entryBytes(tail.id, id, entry, namesHashOf(entry) === tail.namesHash);
  tail.live++;
  tail.lastId = id;
  return tail;
}

function hasRoom(
  { bytes, live, deleted }: StreamNode,
  { contentBytes }: NewEntry,
  limits: NodeLimits,
): boolean {
  return bytes + contentBytes < limits.streamNodeBytes && live + deleted < limits.streamNodeEntries;
}

function newNode(id: Buffer, entry: NewEntry): StreamNode {
  const { count, packedNames } = entry;
  // The listpack begins with the entry count, the deleted count and the names.
  const header = emptyPackBytes + 3 * packedInteger(0) + packedInteger(count) + packedNames;
  const bytes = header + entryBytes(id, id, entry, true);
  return { id, lastId: id, bytes, live: 1, deleted: 0, namesHash: namesHashOf(entry) };
}

/** The size of an entry in the listpack of the node that starts with `first`. */
function entryBytes(first: Buffer, id: Buffer, entry: NewEntry, hasSameNames: boolean): number {
  const { count, packedNames, packedValues } = entry;
  const flags = packedInteger(0);
  const distance = distanceBytes(first, id, 0) + distanceBytes(first, id, 8);
  const parts = hasSameNames ? count + 3 : 2 * count + 4;
  const names = hasSameNames ? 0 : packedInteger(count) + packedNames;
  return flags + distance + names + packedValues + packedInteger(parts);
}

/** The encoded size of the difference between two u64 values. */
function distanceBytes(first: Buffer, id: Buffer, half: 0 | 8): number {
  return packedInteger(Number(idDistance(first, id, 0, half)));
}
