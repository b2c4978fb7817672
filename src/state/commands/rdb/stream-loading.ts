/**
 * Decodes streams in DUMP payloads of Redis 5.0 to 8.8. Hazard: a payload is untrusted, so all
 * numbers and ids are checked before anything is stored.
 * @module
 */

import type { Database } from "../../keyspace/api.ts";
import { ValueSize } from "../../keyspace/budget.ts";
import { namesHashOf, newEntry } from "../../keyspace/streams/entry.ts";
import { addGroup, neverActive, noConsumer } from "../../keyspace/streams/groups.ts";
import { idBytes, idOf, zeroId } from "../../keyspace/streams/ids.ts";
import { ReadCounter } from "../../keyspace/streams/reads.ts";
import { type StreamNode, section, writeNode } from "../../keyspace/streams/records.ts";
import { openOrNew, type Stream } from "../../keyspace/streams/stream.ts";
import { parseInt64 } from "../args.ts";
import { DistinctBytes } from "../distinct.ts";
import { decodeListpack } from "./listpack.ts";
import { rdbType } from "./payload.ts";
import {
  type Released,
  readExtras,
  readProducers,
  type StreamExtras,
  storeProduction,
} from "./stream-extras.ts";
import { check, Invalid, need, readCount, readId, readList, takeId } from "./stream-reading.ts";
import type { RdbReader } from "./strings.ts";

const deletedFlag = 1;
const sameNamesFlag = 2;
/** Entries of a stored node, including deleted ones. */
const nodeEntriesMax = 0xffff;

interface LoadedNode {
  readonly node: StreamNode;
  readonly entries: readonly { readonly id: Buffer; readonly fields: Buffer[] }[];
}

interface LoadedGroup {
  readonly name: Buffer;
  readonly lastId: Buffer;
  /** Null in payloads from Redis before 7.0. */
  readonly entriesRead: bigint | null;
  readonly pending: Map<string, { id: Buffer; deliveredMs: number; deliveries: bigint }>;
  readonly consumers: readonly { name: Buffer; seenMs: number; activeMs: number; ids: Buffer[] }[];
  /** Pending entries without a consumer, in the order in which they were released. */
  readonly unowned: readonly Buffer[];
}

export interface LoadedStream {
  readonly type: "stream";
  readonly nodes: readonly LoadedNode[];
  readonly lastId: Buffer;
  readonly maxDeletedId: Buffer;
  /** Null in payloads from Redis before 7.0. */
  readonly entriesAdded: bigint | null;
  readonly groups: readonly LoadedGroup[];
  readonly extras: StreamExtras | null;
}

/** Reads the elements of a listpack in order. */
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
    const bytes = this.take();
    const short = bytes.length <= 15 ? parseInt64(bytes, 0, bytes.length) : null;
    if (short !== null) return short;
    const text = bytes.toString("latin1", 0, 21);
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

/** A node may have no entries: a trim leaves one whose last entry was deleted. @throws Invalid */
export function readNode(id: Buffer, pack: Buffer): LoadedNode {
  const elements = new Elements(need(decodeListpack(pack)));
  const live = elements.count();
  const deleted = elements.count();
  const names = elements.list(elements.count());
  check(elements.integer() === 0n);
  const entries: { id: Buffer; fields: Buffer[] }[] = [];
  let lastId = id;
  for (let n = 0; n < live + deleted; n++) {
    const flags = Number(elements.integer());
    const place = (at: number): bigint =>
      BigInt.asUintN(64, id.readBigUInt64BE(at) + elements.integer());
    const own = idOf(place(0), place(8));
    if (own.compare(lastId) > 0) lastId = own;
    const isSame = (flags & sameNamesFlag) !== 0;
    const count = isSame ? names.length : elements.count();
    const fields = isSame
      ? names.flatMap((name) => [name, elements.take()])
      : elements.list(2 * count);
    check(elements.integer() === BigInt(isSame ? count + 3 : 2 * count + 4));
    if ((flags & deletedFlag) !== 0) continue;
    // After XSETID, a deleted entry may have a higher id than the next one.
    check(entries.length === 0 ? own.compare(id) >= 0 : own.compare(entries.at(-1)!.id) > 0);
    entries.push({ id: own, fields });
  }
  check(elements.isEmpty && entries.length === live);
  const namesHash = namesHashOf(newEntry(names.flatMap((name) => [name, name])));
  return { node: { id, lastId, bytes: pack.length, live, deleted, namesHash }, entries };
}

/** The nodes to store. Empty nodes are dropped, and oversized ones are split. */
function storedNodes({ node, entries }: LoadedNode): LoadedNode[] {
  if (node.live + node.deleted <= nodeEntriesMax) return node.live > 0 ? [{ node, entries }] : [];
  return Array.from({ length: Math.ceil(node.live / nodeEntriesMax) }, (_, n) => {
    const some = entries.slice(n * nodeEntriesMax, (n + 1) * nodeEntriesMax);
    const id = some[0].id;
    const lastId = some.at(-1)!.id;
    return { node: { ...node, id, lastId, live: some.length, deleted: 0 }, entries: some };
  });
}

/** Makes sure that each node ends before the next one, and the last one by `lastId`. */
function checkOrder(nodes: readonly LoadedNode[], lastId: Buffer): void {
  for (const [n, { node, entries }] of nodes.entries()) {
    const next = nodes[n + 1]?.node.id;
    const fits = (id: Buffer) =>
      next === undefined ? id.compare(lastId) <= 0 : id.compare(next) < 0;
    if (!fits(node.lastId)) node.lastId = entries.at(-1)!.id;
    check(fits(node.lastId));
  }
}

function readTime(reader: RdbReader, min = 0): number {
  const ms = Number(need(reader.take(8)).readBigInt64LE(0));
  return Math.min(Math.max(min, ms), Number.MAX_SAFE_INTEGER);
}

const nameOf = (id: Buffer): string => id.toString("latin1");

function haveDistinctNames(all: readonly { readonly name: Buffer }[]): boolean {
  const names = new DistinctBytes();
  return all.every(({ name }) => names.add(name));
}

function readGroup(reader: RdbReader, type: number): LoadedGroup {
  const isNew = type !== rdbType.oldStream;
  const name = need(reader.string());
  const lastId = readId(reader);
  const entriesRead = isNew ? BigInt.asIntN(64, need(reader.long())) : null;
  const rows = readList(reader, () => {
    const id = takeId(reader);
    const deliveredMs = readTime(reader);
    return { id, deliveredMs, deliveries: BigInt.asIntN(64, need(reader.long())) };
  });
  const pending = new Map(rows.map((row) => [nameOf(row.id), row]));
  check(pending.size === rows.length);
  const consumers = readList(reader, () => {
    const name = need(reader.string());
    const seenMs = readTime(reader);
    const activeMs = type >= rdbType.activeStream ? readTime(reader, neverActive) : seenMs;
    return { name, seenMs, activeMs, ids: readList(reader, () => takeId(reader)) };
  });
  const unowned = type === rdbType.releasedStream ? readList(reader, () => takeId(reader)) : [];
  // Each pending entry belongs to exactly one consumer, or is released.
  const owned = [...consumers.map(({ ids }) => ids), unowned].flat().map(nameOf);
  check(owned.length === rows.length && new Set(owned).size === owned.length);
  check(owned.every((id) => pending.has(id)));
  check(haveDistinctNames(consumers));
  return { name, lastId, entriesRead, pending, consumers, unowned };
}

/** Released entries belong to the consumer with the empty name. */
function checkReleased({ consumers }: LoadedGroup, { ids, isMadeUp }: Released): void {
  const unnamed = new Set(consumers.find(({ name }) => name.length === 0)?.ids.map(nameOf));
  check(ids.every((id) => unnamed.delete(nameOf(id))) && !(isMadeUp && unnamed.size > 0));
}

function extrasOf(
  reader: RdbReader,
  type: number,
  groups: readonly LoadedGroup[],
): StreamExtras | null {
  if (type >= rdbType.producedStream) {
    const released = groups.map(({ unowned }) => ({ isMadeUp: false, ids: unowned }));
    return { released, ...readProducers(reader) };
  }
  const extras = readExtras(reader, groups.length);
  for (const [n, released] of extras?.released.entries() ?? []) checkReleased(groups[n], released);
  return extras;
}

/** @param type - One of `streamTypes`. @returns null if the data is invalid. */
export function readStream(reader: RdbReader, type: number): LoadedStream | null {
  const isNew = type !== rdbType.oldStream;
  try {
    const nodes = readList(reader, () => {
      const id = need(reader.string());
      check(id.length === idBytes);
      const found = readNode(Buffer.from(id), need(reader.string()));
      check(found.entries.every(({ fields }) => reader.admits(fields.length + 1)));
      return storedNodes(found);
    }).flat();
    const length = readCount(reader);
    check(length === nodes.reduce((sum, { node }) => sum + node.live, 0));
    const lastId = readId(reader);
    if (isNew) readId(reader);
    const maxDeletedId = isNew ? readId(reader) : zeroId;
    const entriesAdded = isNew ? need(reader.long()) : null;
    const groups = readList(reader, () => readGroup(reader, type));
    check(haveDistinctNames(groups));
    checkOrder(nodes, lastId);
    const extras = extrasOf(reader, type, groups);
    return { type: "stream", nodes, lastId, maxDeletedId, entriesAdded, groups, extras };
  } catch (error) {
    if (error instanceof Invalid) return null;
    throw error;
  }
}

function storeGroup(
  stream: Stream,
  counter: ReadCounter,
  loaded: LoadedGroup,
  released?: Released,
): void {
  const { name, lastId, pending, consumers } = loaded;
  const entriesRead = loaded.entriesRead ?? counter.addedUpTo(lastId);
  const group = addGroup(stream, name, lastId, entriesRead);
  const owners = new Map<string, number>();
  for (const consumer of consumers) {
    if (consumer.name.length === 0 && released?.isMadeUp) continue;
    const { number } = group.addConsumer(consumer.name, consumer.seenMs, consumer.activeMs);
    for (const id of consumer.ids) owners.set(nameOf(id), number);
  }
  for (const [name, row] of pending) {
    const consumer = owners.get(name);
    if (consumer !== undefined) group.setPending(row.id, { consumer, ...row }, null);
  }
  for (const id of released?.ids ?? []) {
    const { deliveries } = pending.get(nameOf(id))!;
    group.setPending(id, { consumer: noConsumer, deliveredMs: 0, deliveries }, group.pending(id));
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
  for (const [n, group] of loaded.groups.entries())
    storeGroup(stream, counter, group, loaded.extras?.released[n]);
  if (loaded.extras !== null) storeProduction(stream, loaded.extras);
  stream.save();
}

/** The cost of `storeStream`. Entries of a payload may share long names, but records do not. */
export function streamSize({ nodes, groups, extras }: LoadedStream): ValueSize {
  const size = new ValueSize();
  for (const { entries } of nodes) {
    size.add(3 * idBytes);
    for (const { fields } of entries)
      size.add(fields.reduce((sum, { length }) => sum + length + 1, idBytes));
  }
  for (const { name, consumers, unowned } of groups) {
    size.add(name.length + 2 * idBytes);
    for (let n = 0; n < unowned.length; n++) size.add(2 * idBytes, 2);
    for (const consumer of consumers) {
      size.add(consumer.name.length + idBytes, 2);
      for (let n = 0; n < consumer.ids.length; n++) size.add(2 * idBytes, 2);
    }
  }
  for (const { producer, name } of extras?.messages ?? [])
    size.add(producer.length + name.length + 2 * idBytes, 2);
  return size;
}
