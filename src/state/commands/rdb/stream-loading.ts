/**
 * Decodes streams in DUMP payloads of Redis 5.0 to 7.0. Hazard: a payload is untrusted, so all
 * numbers and ids are checked before anything is stored.
 * @module
 */

import type { Database } from "../../keyspace/api.ts";
import { ValueSize } from "../../keyspace/budget.ts";
import { namesHashOf, newEntry } from "../../keyspace/streams/entry.ts";
import { addGroup } from "../../keyspace/streams/groups.ts";
import { idBytes, idOf, zeroId } from "../../keyspace/streams/ids.ts";
import { ReadCounter } from "../../keyspace/streams/reads.ts";
import { type StreamNode, section, writeNode } from "../../keyspace/streams/records.ts";
import { openOrNew, type Stream } from "../../keyspace/streams/stream.ts";
import { DistinctBytes } from "../distinct.ts";
import { decodeListpack } from "./listpack.ts";
import type { RdbReader } from "./strings.ts";

const deletedFlag = 1;
const sameNamesFlag = 2;

interface LoadedNode {
  readonly node: StreamNode;
  readonly entries: readonly { readonly id: Buffer; readonly fields: Buffer[] }[];
}

interface LoadedGroup {
  readonly name: Buffer;
  readonly lastId: Buffer;
  /** Null in payloads of Redis before 7.0. */
  readonly entriesRead: bigint | null;
  readonly pending: Map<string, { id: Buffer; deliveredMs: number; deliveries: bigint }>;
  readonly consumers: readonly { name: Buffer; seenMs: number; ids: Buffer[] }[];
}

export interface LoadedStream {
  readonly type: "stream";
  readonly nodes: readonly LoadedNode[];
  readonly lastId: Buffer;
  readonly maxDeletedId: Buffer;
  /** Null in payloads of Redis before 7.0. */
  readonly entriesAdded: bigint | null;
  readonly groups: readonly LoadedGroup[];
}

/** Thrown for invalid data, and caught by `readStream`. */
export class Invalid extends Error {}

function need<Value>(value: Value | null | undefined): Value {
  if (value === null || value === undefined) throw new Invalid();
  return value;
}

function check(isValid: boolean): void {
  if (!isValid) throw new Invalid();
}

/** Reads the elements of a listpack in their order. */
class Elements {
  private readonly all: Buffer[];
  private next = 0;

  constructor(all: Buffer[]) {
    this.all = all;
  }
  get isEmpty(): boolean {
    return this.next === this.all.length;
  }
  take(): Buffer {
    return need(this.all[this.next++]);
  }
  integer(): bigint {
    const text = this.take().toString("latin1", 0, 21);
    check(/^-?\d{1,19}$/.test(text));
    return BigInt(text);
  }
  count(): number {
    const count = Number(this.integer());
    check(count >= 0 && count <= this.all.length);
    return count;
  }
  list(count: number): Buffer[] {
    return Array.from({ length: count }, () => this.take());
  }
}

/** @throws Invalid */
export function readNode(id: Buffer, pack: Buffer): LoadedNode {
  const elements = new Elements(need(decodeListpack(pack)));
  const [live, deleted] = [elements.count(), elements.count()];
  // Redis removes a node with its last entry.
  check(live > 0);
  const names = elements.list(elements.count());
  check(elements.integer() === 0n);
  const entries: { id: Buffer; fields: Buffer[] }[] = [];
  let lastId = id;
  for (let n = 0; n < live + deleted; n++) {
    const flags = Number(elements.integer());
    const place = (at: number): bigint =>
      BigInt.asUintN(64, id.readBigUInt64BE(at) + elements.integer());
    const own = idOf(place(0), place(8));
    check(n === 0 ? own.compare(id) >= 0 : own.compare(lastId) > 0);
    lastId = own;
    const isSame = (flags & sameNamesFlag) !== 0;
    const count = isSame ? names.length : elements.count();
    const fields = isSame
      ? names.flatMap((name) => [name, elements.take()])
      : elements.list(2 * count);
    check(elements.integer() === BigInt(isSame ? count + 3 : 2 * count + 4));
    if ((flags & deletedFlag) === 0) entries.push({ id: own, fields });
  }
  check(elements.isEmpty && entries.length === live && live + deleted < 0x1_0000);
  const namesHash = namesHashOf(newEntry(names.flatMap((name) => [name, name])));
  return { node: { id, lastId, bytes: pack.length, live, deleted, namesHash }, entries };
}

function readId(reader: RdbReader): Buffer {
  return idOf(need(reader.long()), need(reader.long()));
}

function readTime(reader: RdbReader): number {
  const ms = Number(need(reader.take(8)).readBigInt64LE(0));
  return Math.min(Math.max(0, ms), Number.MAX_SAFE_INTEGER);
}

function readCount(reader: RdbReader): number {
  const count = reader.length();
  check(count >= 0);
  return count;
}

function readList<Item>(reader: RdbReader, read: () => Item): Item[] {
  const items: Item[] = [];
  for (let left = readCount(reader); left > 0; left--) items.push(read());
  return items;
}

const takeId = (reader: RdbReader): Buffer => Buffer.from(need(reader.take(idBytes)));
const nameOf = (id: Buffer): string => id.toString("latin1");

function haveDistinctNames(all: readonly { readonly name: Buffer }[]): boolean {
  const names = new DistinctBytes();
  return all.every(({ name }) => names.add(name));
}

function readGroup(reader: RdbReader, isNew: boolean): LoadedGroup {
  const name = need(reader.string());
  const lastId = readId(reader);
  const entriesRead = isNew ? BigInt.asIntN(64, need(reader.long())) : null;
  const rows = readList(reader, () => {
    const [id, deliveredMs] = [takeId(reader), readTime(reader)];
    return { id, deliveredMs, deliveries: BigInt.asIntN(64, need(reader.long())) };
  });
  const pending = new Map(rows.map((row) => [nameOf(row.id), row]));
  check(pending.size === rows.length);
  const consumers = readList(reader, () => ({
    name: need(reader.string()),
    seenMs: readTime(reader),
    ids: readList(reader, () => takeId(reader)),
  }));
  // Each pending entry belongs to exactly one consumer.
  const owned = consumers.flatMap(({ ids }) => ids.map(nameOf));
  check(owned.length === rows.length && new Set(owned).size === owned.length);
  check(owned.every((id) => pending.has(id)));
  check(haveDistinctNames(consumers));
  return { name, lastId, entriesRead, pending, consumers };
}

/** @param isNew - For the format of Redis 7.0. @returns null if the data is invalid. */
export function readStream(reader: RdbReader, isNew: boolean): LoadedStream | null {
  try {
    const nodes = readList(reader, () => {
      const id = need(reader.string());
      check(id.length === idBytes);
      const found = readNode(Buffer.from(id), need(reader.string()));
      check(found.entries.every(({ fields }) => reader.admits(fields.length + 1)));
      return found;
    });
    check(nodes.every(({ node }, n) => n === 0 || node.id.compare(nodes[n - 1]!.node.lastId) > 0));
    const length = readCount(reader);
    check(length === nodes.reduce((sum, { node }) => sum + node.live, 0));
    const lastId = readId(reader);
    if (isNew) readId(reader);
    const maxDeletedId = isNew ? readId(reader) : zeroId;
    const entriesAdded = isNew ? need(reader.long()) : null;
    const groups = readList(reader, () => readGroup(reader, isNew));
    check(haveDistinctNames(groups));
    check((nodes.at(-1)?.node.lastId ?? zeroId).compare(lastId) <= 0 || length === 0);
    return { type: "stream", nodes, lastId, maxDeletedId, entriesAdded, groups };
  } catch (error) {
    if (error instanceof Invalid) return null;
    throw error;
  }
}

function storeGroup(stream: Stream, counter: ReadCounter, loaded: LoadedGroup): void {
  const { name, lastId, pending, consumers } = loaded;
  const entriesRead = loaded.entriesRead ?? counter.addedUpTo(lastId);
  const group = addGroup(stream, name, lastId, entriesRead);
  for (const consumer of consumers) {
    const { number } = group.addConsumer(consumer.name, consumer.seenMs);
    for (const id of consumer.ids) {
      const row = pending.get(nameOf(id))!;
      group.setPending(id, { consumer: number, ...row }, null);
    }
  }
  group.save();
}

/** Creates the stream of a key that does not exist. */
export function storeStream(db: Database, key: Buffer, loaded: LoadedStream): void {
  const stream = openOrNew(db.stream(key));
  const { header, records } = stream;
  for (const { node, entries } of loaded.nodes) {
    if (header.tail !== null) records.set(section.nodes, header.tail.id, writeNode(header.tail));
    header.tail = node;
    header.length += entries.length;
    for (const { id, fields } of entries) records.set(section.entries, id, newEntry(fields).bytes);
  }
  header.lastId = loaded.lastId;
  header.maxDeletedId = loaded.maxDeletedId;
  header.entriesAdded = loaded.entriesAdded ?? BigInt(header.length);
  stream.save();
  const counter = new ReadCounter(stream);
  for (const group of loaded.groups) storeGroup(stream, counter, group);
  stream.save();
}

/** The cost of `storeStream`. Entries of a payload may share long names, but records do not. */
export function streamSize({ nodes, groups }: LoadedStream): ValueSize {
  const size = new ValueSize();
  for (const { entries } of nodes) {
    size.add(3 * idBytes);
    for (const { fields } of entries)
      size.add(fields.reduce((sum, { length }) => sum + length + 1, idBytes));
  }
  for (const { name, consumers } of groups) {
    size.add(name.length + 2 * idBytes);
    for (const consumer of consumers) {
      size.add(consumer.name.length + idBytes);
      for (let n = 0; n < consumer.ids.length; n++) size.add(2 * idBytes, 2);
    }
  }
  return size;
}
