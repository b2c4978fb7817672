/**
 * Decodes the nodes of a stream in a DUMP payload: listpacks with a header and entries, whose ids
 * are relative to the node's (t_stream.c). Hazard: a payload is untrusted, so all counts and ids
 * are checked.
 * @module
 */

import { copyBytes } from "../../../base/bytes.ts";
import { Slices } from "../../keyspace/byte-strings.ts";
import { namesHashOf, newEntry } from "../../keyspace/streams/entry.ts";
import { compareIds, idBytes } from "../../keyspace/streams/ids.ts";
import type { StreamNode } from "../../keyspace/streams/records.ts";
import { ListpackReader } from "./listpack.ts";
import { check } from "./stream-reading.ts";

const deletedFlag = 1;
const sameNamesFlag = 2;
/** Entries of a stored node, including deleted ones. */
const nodeEntriesMax = 0xffff;
/** An entry has flags, two numbers for its id and a count, of at least two bytes each. */
const entryBytesMin = 8;

export interface LoadedNode {
  readonly node: StreamNode;
  /** The ids of the live entries, one after another. */
  readonly ids: Buffer;
  /** Name, value, name, value … Entry `n` has the parts [bounds[n], bounds[n + 1]). */
  readonly parts: Slices;
  readonly bounds: readonly number[];
}

export const idIn = ({ ids }: LoadedNode, n: number): Buffer =>
  ids.subarray(n * idBytes, (n + 1) * idBytes);

export function entriesIn(loaded: LoadedNode): { id: Buffer; fields: Buffer[] }[] {
  const { node, parts, bounds } = loaded;
  return Array.from({ length: node.live }, (_, n) => ({
    id: idIn(loaded, n),
    fields: parts.toBuffers(bounds[n], bounds[n + 1]),
  }));
}

/** Reads the next entry, which may also be a number in text form. */
function readInteger(reader: ListpackReader): number | bigint {
  check(reader.next());
  if (reader.number !== null) return reader.number;
  const found = new Slices();
  reader.addTo(found);
  const text = found.at(0).toString("latin1", 0, 21);
  check(/^-?\d{1,19}$/.test(text));
  return BigInt(text);
}

function readCount(reader: ListpackReader): number {
  const count = Number(readInteger(reader));
  check(count >= 0);
  return count;
}

function readParts(reader: ListpackReader, count: number, into: Slices): void {
  for (let n = 0; n < count; n++) {
    check(reader.next());
    reader.addTo(into);
  }
}

/** Writes the u64 at `first[half]` plus a distance to `ids[at + half]`. The sum wraps around. */
function putSum(ids: Buffer, at: number, first: Buffer, half: number, distance: number | bigint) {
  if (typeof distance === "bigint") {
    ids.writeBigUInt64BE(BigInt.asUintN(64, first.readBigUInt64BE(half) + distance), at + half);
    return;
  }
  // The distance has at most 32 bits, so the carry does too.
  let carry = distance;
  for (let byte = half + 7; byte >= half; byte--) {
    const sum = first[byte] + (carry & 0xff);
    ids[at + byte] = sum;
    carry = (carry >> 8) + (sum >> 8);
  }
}

/** Reads the fields of an entry, and the count that follows them. */
function readFields(reader: ListpackReader, flags: number, names: Slices, into: Slices): void {
  if ((flags & sameNamesFlag) === 0) {
    const count = readCount(reader);
    readParts(reader, 2 * count, into);
    check(readCount(reader) === 2 * count + 4);
    return;
  }
  for (let n = 0; n < names.length; n++) {
    into.addFrom(names, n);
    readParts(reader, 1, into);
  }
  check(readCount(reader) === names.length + 3);
}

/** A node may have no entries: a trim leaves one whose last entry was deleted. @throws Invalid */
export function readNode(id: Buffer, pack: Buffer): LoadedNode {
  const reader = new ListpackReader(pack);
  const live = readCount(reader);
  const deleted = readCount(reader);
  check((live + deleted) * entryBytesMin <= pack.length);
  const names = new Slices();
  readParts(reader, readCount(reader), names);
  check(readCount(reader) === 0);
  // The spare id is for deleted entries after the last live one.
  const ids = Buffer.allocUnsafe((live + 1) * idBytes);
  const lastId = Buffer.from(id);
  const parts = new Slices();
  const dropped = new Slices();
  const bounds = [0];
  for (let left = live + deleted, at = 0; left > 0; left--) {
    const flags = Number(readInteger(reader));
    const isLive = (flags & deletedFlag) === 0;
    const end = at + idBytes;
    putSum(ids, at, id, 0, readInteger(reader));
    putSum(ids, at, id, 8, readInteger(reader));
    const isHighest = compareIds(ids, lastId, at) > 0;
    if (isHighest) copyBytes(lastId, 0, ids, at, end);
    readFields(reader, flags, names, isLive ? parts : dropped);
    if (!isLive) continue;
    // After XSETID, a deleted entry may have a higher id than the next one.
    if (at === 0) check(compareIds(ids, id) >= 0);
    else check(isHighest || compareIds(ids, ids, at, at - idBytes) > 0);
    check(bounds.push(parts.length) <= live + 1);
    at = end;
  }
  check(reader.isComplete && bounds.length === live + 1);
  const namesHash = namesHashOf(newEntry(names.toBuffers().flatMap((name) => [name, name])));
  return { node: { id, lastId, bytes: pack.length, live, deleted, namesHash }, ids, parts, bounds };
}

/** The nodes to store. Empty nodes are dropped, and oversized ones are split. */
export function storedNodes(loaded: LoadedNode): LoadedNode[] {
  const { node, ids, parts, bounds } = loaded;
  if (node.live + node.deleted <= nodeEntriesMax) return node.live > 0 ? [loaded] : [];
  return Array.from({ length: Math.ceil(node.live / nodeEntriesMax) }, (_, n) => {
    const from = n * nodeEntriesMax;
    const to = Math.min(node.live, from + nodeEntriesMax);
    const id = idIn(loaded, from);
    const lastId = idIn(loaded, to - 1);
    return {
      node: { ...node, id, lastId, live: to - from, deleted: 0 },
      ids: ids.subarray(from * idBytes),
      parts,
      bounds: bounds.slice(from, to + 1),
    };
  });
}
