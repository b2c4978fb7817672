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
import { idBytes } from "../../keyspace/streams/ids.ts";
import { ReadCounter } from "../../keyspace/streams/reads.ts";
import { section, writeNode } from "../../keyspace/streams/records.ts";
import { openOrNew, type Stream } from "../../keyspace/streams/stream.ts";
import { DistinctBytes } from "../distinct.ts";
import {
  checkLimits,
  productionOf,
  type Released,
  readExtras,
  type StreamExtras,
  storeProduction,
} from "./stream-extras.ts";
import { idIn, type LoadedNode, readNode, storedNodes } from "./stream-nodes.ts";
import {
  check,
  Invalid,
  need,
  parseStream,
  type RdbGroup,
  type RdbStream,
  runParser,
} from "./stream-reading.ts";
import type { RdbReader } from "./strings.ts";

interface LoadedGroup extends RdbGroup<Buffer> {
  /** The positions in `pending`, by `nameOf` their ids. */
  readonly places: ReadonlyMap<string, number>;
  /** For each of `pending`: the index of its consumer, or -1 if it has none. */
  readonly owners: readonly number[];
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

const timeOf = (ms: bigint, min = 0): number =>
  Math.min(Math.max(min, Number(ms)), Number.MAX_SAFE_INTEGER);

const nameOf = (id: Buffer): string => id.toString("latin1");

function haveDistinctNames(all: readonly { readonly name: Buffer }[]): boolean {
  const names = new DistinctBytes();
  return all.every(({ name }) => names.add(name));
}

/** Each pending entry must belong to exactly one consumer, or be released. */
function withOwners(group: RdbGroup<Buffer>, places: LoadedGroup["places"]): LoadedGroup {
  const { pending, consumers, released } = group;
  const owners = pending.map(() => Number.NaN);
  const assign = (id: Buffer, owner: number): void => {
    const place = need(places.get(nameOf(id)));
    check(Number.isNaN(owners[place]));
    owners[place] = owner;
  };
  for (const [n, { ids }] of consumers.entries()) for (const id of ids) assign(id, n);
  for (const id of released) assign(id, -1);
  check(!owners.includes(Number.NaN) && haveDistinctNames(consumers));
  return Object.assign(group, { places, owners });
}

/** Released entries belong to the consumer with the empty name. */
function checkReleased({ consumers }: LoadedGroup, { ids, isMadeUp }: Released): void {
  const unnamed = new Set(consumers.find(({ name }) => name.length === 0)?.ids.map(nameOf));
  check(ids.every((id) => unnamed.delete(nameOf(id))) && !(isMadeUp && unnamed.size > 0));
}

function extrasOf(
  reader: RdbReader,
  { groups, producers }: RdbStream<Buffer, LoadedGroup>,
): StreamExtras | null {
  if (producers !== null) {
    const released = groups.map((group) => ({ isMadeUp: false, ids: group.released }));
    return { released, ...productionOf(producers) };
  }
  const extras = readExtras(reader, groups.length);
  for (const [n, released] of extras?.released.entries() ?? []) checkReleased(groups[n], released);
  return extras;
}

/** @param type - One of `streamTypes`. @returns null if the data is invalid. */
export function readStream(reader: RdbReader, type: number): LoadedStream | null {
  const nodes: LoadedNode[] = [];
  let places = new Map<string, number>();
  const parser = parseStream<Buffer, LoadedGroup>(type, {
    node() {
      const id = need(reader.string());
      check(id.length === idBytes);
      const found = readNode(Buffer.from(id), need(reader.string()));
      check(reader.admits(found.parts.length + found.node.live));
      nodes.push(...storedNodes(found));
    },
    name: () => need(reader.string()),
    id: (bytes) => bytes,
    checkLength: (length) => check(length === nodes.reduce((sum, { node }) => sum + node.live, 0)),
    checkPending(pending) {
      places = new Map(pending.map(({ id }, n) => [nameOf(id), n]));
      check(places.size === pending.length);
    },
    group: (group) => withOwners(group, places),
    checkGroups(groups, lastId) {
      check(haveDistinctNames(groups));
      checkOrder(nodes, lastId);
    },
    checkLimits,
    beforeMessage: (producer) => check(reader.admits(idBytes, producer.length)),
  });
  try {
    const stream = runParser(reader, parser);
    const { lastId, maxDeletedId, entriesAdded, groups } = stream;
    const extras = extrasOf(reader, stream);
    return { type: "stream", nodes, lastId, maxDeletedId, entriesAdded, groups, extras };
  } catch (error) {
    if (error instanceof Invalid) return null;
    throw error;
  }
}

/** Adds the consumers of a group. @returns its pending entries, which are not stored yet. */
function storeConsumers(group: Group, loaded: LoadedGroup, released?: Released): PendingRow[] {
  const numbers = loaded.consumers.map(({ name, seenMs, activeMs }) => {
    if (name.length === 0 && released?.isMadeUp) return noConsumer;
    const active = activeMs === null ? timeOf(seenMs) : timeOf(activeMs, neverActive);
    return group.addConsumer(name, timeOf(seenMs), active).number;
  });
  const releasedNames = new Set(released?.ids.map(nameOf));
  const rows: PendingRow[] = [];
  for (const [name, place] of loaded.places) {
    if (releasedNames.has(name)) continue;
    const { id, deliveries } = loaded.pending[place];
    const deliveredMs = timeOf(loaded.pending[place].deliveredMs);
    const consumer = numbers[loaded.owners[place]];
    rows.push({ id, consumer, deliveredMs, deliveries, turn: group.takeTurn() });
  }
  for (const name of releasedNames) {
    const { id, deliveries } = loaded.pending[loaded.places.get(name) as number];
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
  for (const { name, consumers, released } of groups) {
    size.add(name.length + 2 * idBytes);
    for (let n = 0; n < released.length; n++) size.add(2 * idBytes, 2);
    for (const consumer of consumers) {
      size.add(consumer.name.length + idBytes, 2);
      for (let n = 0; n < consumer.ids.length; n++) size.add(2 * idBytes, 2);
    }
  }
  for (const { producer, name } of extras?.messages ?? [])
    size.add(producer.length + name.length + 2 * idBytes, 2);
  return size;
}
