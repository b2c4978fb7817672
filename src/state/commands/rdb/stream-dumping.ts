/**
 * Encodes a stream for DUMP as Redis 7.2 does (rdb.c, t_stream.c): its nodes as listpacks, then its
 * state and its consumer groups. Redis keeps deleted entries in the listpacks; here they are gone.
 * @module
 */

import { sameBytes } from "../../../base/bytes.ts";
import type { Database } from "../../keyspace/api.ts";
import type { Budget } from "../../keyspace/budget.ts";
import { EntryReader } from "../../keyspace/streams/entry.ts";
import { type Group, groupsOf, neverActive, noConsumer } from "../../keyspace/streams/groups.ts";
import { idBefore, idDistance, maxId, zeroId } from "../../keyspace/streams/ids.ts";
import type { StreamNode } from "../../keyspace/streams/records.ts";
import { openStream, type Stream } from "../../keyspace/streams/stream.ts";
import { ListpackWriter } from "./listpack.ts";
import { rdbType, sealPayload } from "./payload.ts";
import { encodeExtras, releasedOf } from "./stream-extras.ts";
import { encodeLength, encodeLong, encodeString, encodingUnits } from "./strings.ts";

const sameNames = 2;

const rangeOf = (stream: Stream, [{ id }, next]: NodeSpan) =>
  stream.range(id, next === null ? maxId : (idBefore(next) as Buffer));

/** @returns whether an entry has exactly these names. */
function hasNames(reader: EntryReader, names: readonly Buffer[]): boolean {
  let isSame = reader.count === names.length;
  let n = 0;
  reader.names((buffer, start, end) => {
    const name = names[n++];
    isSame &&= name.length === end - start && sameBytes(name, 0, buffer, start, name.length);
  });
  return isSame;
}

/** Adds the flags, the id and the fields of an entry. */
function packEntry(
  pack: ListpackWriter,
  reader: EntryReader,
  names: readonly Buffer[],
  distances: readonly (number | bigint)[],
): void {
  const isSame = hasNames(reader, names);
  pack.integer(isSame ? sameNames : 0);
  for (const distance of distances) pack.integer(distance);
  if (!isSame) pack.integer(reader.count);
  let parts = 0;
  const add = (buffer: Buffer, start: number, end: number): void => {
    if (parts++ % 2 === 1 || !isSame) pack.add(buffer, start, end);
  };
  for (let n = 0; n < reader.count; n++) reader.next(add);
  pack.integer(isSame ? 3 + reader.count : 4 + parts);
}

function encodeId(id: Buffer): Buffer[] {
  return [encodeLong(id.readBigUInt64BE(0)), encodeLong(id.readBigUInt64BE(8))];
}

function encodeTime(ms: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64LE(BigInt(ms));
  return bytes;
}

function encodeGroup(group: Group, hasActiveTimes: boolean): Buffer[] {
  const released = releasedOf(group);
  const pending: Buffer[] = [];
  group.visitPending(zeroId, (id, { deliveredMs, deliveries }) =>
    pending.push(id, encodeTime(deliveredMs), encodeLong(BigInt.asUintN(64, deliveries))),
  );
  const madeUp = { name: Buffer.alloc(0), number: noConsumer, seenMs: 0, activeMs: neverActive };
  const consumers = [...(released.isMadeUp ? [madeUp] : []), ...group.consumers()];
  return [
    encodeString(group.name),
    ...encodeId(group.lastId),
    encodeLong(BigInt.asUintN(64, group.entriesRead)),
    encodeLength(group.pendingCount()),
    ...pending,
    encodeLength(consumers.length),
    ...consumers.flatMap(({ name, number, seenMs, activeMs }) => {
      const own = number === noConsumer ? [] : group.pendingIds(number);
      const owned = name.length === 0 ? [...own, ...released.ids] : own;
      return [
        encodeString(name),
        encodeTime(seenMs),
        ...(hasActiveTimes ? [encodeTime(activeMs)] : []),
        encodeLength(owned.length),
        ...owned,
      ];
    }),
  ];
}

/** A node, and the id of the one after it. */
type NodeSpan = readonly [node: StreamNode, next: Buffer | null];

function spansOf(stream: Stream): NodeSpan[] {
  const nodes: StreamNode[] = [];
  stream.visitNodes((node) => nodes.push(node) > 0);
  return nodes.map((node, n) => [node, nodes[n + 1]?.id ?? null]);
}

/** Everything after the nodes, for one of the two types of streams. */
export function encodeStreamEnd(stream: Stream, type: number = rdbType.activeStream): Buffer[] {
  const { header } = stream;
  const groups = groupsOf(stream);
  return [
    encodeLength(stream.length),
    ...encodeId(header.lastId),
    ...encodeId(stream.firstId),
    ...encodeId(header.maxDeletedId),
    encodeLong(header.entriesAdded),
    encodeLength(groups.length),
    ...groups.flatMap((group) => encodeGroup(group, type === rdbType.activeStream)),
  ];
}

/** The nodes that have entries. A value is their number, each `encodeNode`, and the end. */
export function filledNodes(stream: Stream): NodeSpan[] {
  return spansOf(stream).filter((span) => rangeOf(stream, span).count > 0);
}

/** Returns nothing for a node without entries. */
export function encodeNode(budget: Budget, stream: Stream, span: NodeSpan): Buffer[] {
  const { from, count } = rangeOf(stream, span);
  const [{ id }] = span;
  const pack = new ListpackWriter(8192);
  let names: Buffer[] | null = null;
  stream.records.visit(from, count, (key, start, _end, value, at, valueEnd) => {
    const reader = new EntryReader(value, at);
    budget.pay((3 + 2 * reader.count) * encodingUnits(0) + encodingUnits(valueEnd - at));
    budget.hold(2 * (valueEnd - at));
    if (names === null) {
      const first: Buffer[] = [];
      reader.names((buffer, begin, end) => first.push(buffer.subarray(begin, end)));
      for (const number of [count, 0, first.length]) pack.integer(number);
      for (const name of first) pack.add(name);
      pack.integer(0);
      names = first;
    }
    const distances = [idDistance(id, key, start, 0), idDistance(id, key, start, 8)];
    packEntry(pack, reader, names, distances);
  });
  return count === 0 ? [] : [encodeString(id), encodeString(pack.take())];
}

/** The payload of an existing stream. */
export function streamPayload(db: Database, key: Buffer): Buffer {
  const stream = openStream(db.stream(key)) as Stream;
  // Groups, consumers and pending entries.
  db.budget.pay((stream.records.length - stream.length) * 2 * encodingUnits(0));
  const nodes = spansOf(stream)
    .map((span) => encodeNode(db.budget, stream, span))
    .filter((parts) => parts.length > 0);
  const parts = [encodeLength(nodes.length), ...nodes.flat(), ...encodeStreamEnd(stream)];
  return sealPayload(rdbType.activeStream, [...parts, ...encodeExtras(stream, db.nowMs)]);
}
