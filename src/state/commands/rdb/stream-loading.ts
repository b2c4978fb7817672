/**
 * Decodes streams in DUMP payloads of Redis 5.0 to 8.8. Hazard: a payload is untrusted, so all
 * numbers and ids are checked before anything is stored.
 * @module
 */

import type { Database } from "../../keyspace/api.ts";
import { ValueSize } from "../../keyspace/budget.ts";
import { Slices } from "../../keyspace/byte-strings.ts";
import { encodeEntries } from "../../keyspace/streams/entry.ts";
import {
  addGroup,
  appendPending,
  type Group,
  neverActive,
  noConsumer,
  type PendingRow,
  unknownReads,
} from "../../keyspace/streams/groups.ts";
import { idBytes, zeroId } from "../../keyspace/streams/ids.ts";
import { ReadCounter } from "../../keyspace/streams/reads.ts";
import { section, writeNode } from "../../keyspace/streams/records.ts";
import { openOrNew, type Stream } from "../../keyspace/streams/stream.ts";
import { DistinctBytes } from "../distinct.ts";
import { rdbType } from "./payload.ts";
import {
  type Released,
  readExtras,
  readProducers,
  type StreamExtras,
  storeProduction,
} from "./stream-extras.ts";
import { idIn, type LoadedNode, readNode, storedNodes } from "./stream-nodes.ts";
import { check, Invalid, need, readCount, readId, readList, takeId } from "./stream-reading.ts";
import type { RdbReader } from "./strings.ts";

interface LoadedPending {
  readonly id: Buffer;
  readonly deliveredMs: number;
  readonly deliveries: bigint;
  /** Index of its consumer, -1 if it has none, or null until the payload lists it. */
  owner: number | null;
}

interface LoadedGroup {
  readonly name: Buffer;
  readonly lastId: Buffer;
  /** Null in payloads from Redis before 7.0. */
  readonly entriesRead: bigint | null;
  /** By `nameOf` their ids. */
  readonly pending: Map<string, LoadedPending>;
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

/** Makes sure that each node ends before the next one, and the last one by `lastId`. */
function checkOrder(nodes: readonly LoadedNode[], lastId: Buffer): void {
  for (const [n, { node }] of nodes.entries()) {
    const next = nodes[n + 1]?.node.id;
    const fits = (id: Buffer) =>
      next === undefined ? id.compare(lastId) <= 0 : id.compare(next) < 0;
    if (!fits(node.lastId)) node.lastId = idIn(nodes[n], node.live - 1);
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
  const rows = readList(reader, (): LoadedPending => {
    const id = takeId(reader);
    const deliveredMs = readTime(reader);
    return { id, deliveredMs, deliveries: BigInt.asIntN(64, need(reader.long())), owner: null };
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
  const assign = (id: Buffer, owner: number): void => {
    const row = need(pending.get(nameOf(id)));
    check(row.owner === null);
    row.owner = owner;
  };
  for (const [n, { ids }] of consumers.entries()) for (const id of ids) assign(id, n);
  for (const id of unowned) assign(id, -1);
  check(rows.every(({ owner }) => owner !== null));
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
      check(reader.admits(found.parts.length + found.node.live));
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

/** Adds the consumers of a group. @returns its pending entries, which are not stored yet. */
function storeConsumers(group: Group, loaded: LoadedGroup, released?: Released): PendingRow[] {
  const numbers = loaded.consumers.map(({ name, seenMs, activeMs }) =>
    name.length === 0 && released?.isMadeUp
      ? noConsumer
      : group.addConsumer(name, seenMs, activeMs).number,
  );
  const releasedNames = new Set(released?.ids.map(nameOf));
  const rows: PendingRow[] = [];
  for (const [name, { id, owner, deliveredMs, deliveries }] of loaded.pending) {
    if (releasedNames.has(name)) continue;
    const consumer = numbers[owner as number];
    rows.push({ id, consumer, deliveredMs, deliveries, turn: group.takeTurn() });
  }
  for (const name of releasedNames) {
    const { id, deliveries } = loaded.pending.get(name) as LoadedPending;
    rows.push({ id, consumer: noConsumer, deliveredMs: 0, deliveries, turn: group.takeTurn() });
  }
  return rows;
}

function storeEntries({ records }: Stream, { node, ids, parts, bounds }: LoadedNode): void {
  const keys = new Slices();
  for (let n = 0; n < node.live; n++) keys.add(ids, n * idBytes, (n + 1) * idBytes);
  records.append(section.entries, keys, encodeEntries(parts, bounds));
}

/** Creates the stream of a key that does not exist. It writes the large sections in their order. */
export function storeStream(db: Database, key: Buffer, loaded: LoadedStream): void {
  const stream = openOrNew(db.stream(key));
  const { header, records } = stream;
  for (const { node } of loaded.nodes) {
    if (header.tail !== null) records.set(section.nodes, header.tail.id, writeNode(header.tail));
    header.tail = node;
    header.length += node.live;
  }
  header.lastId = loaded.lastId;
  header.maxDeletedId = loaded.maxDeletedId;
  header.entriesAdded = loaded.entriesAdded ?? BigInt(header.length);
  stream.save();
  const groups = new Map<Group, PendingRow[]>();
  for (const [n, each] of loaded.groups.entries()) {
    const group = addGroup(stream, each.name, each.lastId, unknownReads);
    groups.set(group, storeConsumers(group, each, loaded.extras?.released[n]));
  }
  appendPending(stream, groups);
  if (loaded.extras !== null) storeProduction(stream, loaded.extras);
  for (const node of loaded.nodes) storeEntries(stream, node);
  const counter = new ReadCounter(stream);
  for (const [n, group] of [...groups.keys()].entries()) {
    group.entriesRead = loaded.groups[n].entriesRead ?? counter.addedUpTo(group.lastId);
    group.save();
  }
  stream.save();
}

/** The cost of `storeStream`. Entries of a payload may share long names, but records do not. */
export function streamSize({ nodes, groups, extras }: LoadedStream): ValueSize {
  const size = new ValueSize();
  for (const { node, parts, bounds } of nodes) {
    size.add(3 * idBytes);
    for (let n = 0; n < node.live; n++) {
      let bytes = idBytes;
      for (let at = bounds[n]; at < bounds[n + 1]; at++) bytes += parts.lengthOf(at) + 1;
      size.add(bytes);
    }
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
