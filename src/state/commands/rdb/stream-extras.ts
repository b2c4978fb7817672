// Follows a stream in a DUMP payload, if the stream has such state. Numbers, strings and lists have
// the forms of RDB files. See docs/formats/streams.md.
//
//   "SRX1" | per group: 1 if its consumer "" is synthetic, else 0 | list of released ids (16 bytes)
//   | 0, or seconds | count | added | repeated | list of (producer | name | id 16)
/**
 * The state of a stream that Valkey's format lacks: entries that XNACK has released, and idempotent
 * production. Redis and Valkey ignore bytes after a value, so both load such a payload. For them,
 * released entries belong to the consumer with the empty name, and are idle since 1970.
 * @module
 */
import { type Group, groupsOf, noConsumer } from "../../keyspace/streams/groups.ts";
import { idBytes } from "../../keyspace/streams/ids.ts";
import {
  type Produced,
  Production,
  type ProductionState,
  productionMax,
  storedProduction,
} from "../../keyspace/streams/production.ts";
import type { Stream } from "../../keyspace/streams/stream.ts";
import { DistinctBytes } from "../distinct.ts";
import { check, need, type RdbProducers, readCount, readList, takeId } from "./stream-reading.ts";
import { encodeLength, encodeLong, encodeString, type RdbReader } from "./strings.ts";

const mark = Buffer.from("SRX1");

export interface Released {
  /** The consumer with the empty name exists only in the payload. */
  readonly isMadeUp: boolean;
  /** In the order in which they were released. */
  readonly ids: readonly Buffer[];
}

export interface StreamExtras {
  /** For each group. */
  readonly released: readonly Released[];
  readonly production: ProductionState | null;
  readonly messages: readonly Produced[];
}

export function releasedOf(group: Group): Released {
  const ids = group
    .pendingIds(noConsumer)
    .map((id) => ({ id, turn: group.pending(id)?.turn ?? 0 }))
    .sort((a, b) => a.turn - b.turn)
    .map(({ id }) => id);
  return { ids, isMadeUp: ids.length > 0 && group.consumer(Buffer.alloc(0)) === null };
}

/** Returns nothing for a stream without such state. */
export function encodeExtras(stream: Stream, nowMs: number): Buffer[] {
  const released = groupsOf(stream).map(releasedOf);
  const state = storedProduction(stream);
  if (state === null && released.every(({ ids }) => ids.length === 0)) return [];
  const groups = released.flatMap(({ isMadeUp, ids }) => [
    encodeLength(Number(isMadeUp)),
    encodeLength(ids.length),
    ...ids,
  ]);
  if (state === null) return [mark, ...groups, encodeLength(0)];
  const { seconds, countMax, added, repeated } = state;
  const messages = new Production(stream, state, nowMs).liveMessages();
  return [
    mark,
    ...groups,
    ...[seconds, countMax, added, repeated, messages.length].map((n) => encodeLong(BigInt(n))),
    ...messages.flatMap(({ producer, name, id }) => [
      encodeString(producer),
      encodeString(name),
      id,
    ]),
  ];
}

/** Null if something else follows the stream. @throws Invalid */
export function readExtras(reader: RdbReader, groupCount: number): StreamExtras | null {
  if (reader.take(mark.length)?.equals(mark) !== true) return null;
  const released = Array.from({ length: groupCount }, () => ({
    isMadeUp: readCount(reader) === 1,
    ids: readList(reader, () => takeId(reader)),
  }));
  const seconds = readCount(reader);
  if (seconds === 0) return { released, production: null, messages: [] };
  const [countMax, added, repeated] = [0, 1, 2].map(() => Number(need(reader.long())));
  checkLimits(seconds, countMax);
  const messages = readList(reader, () => {
    check(reader.admits(idBytes));
    return { producer: need(reader.string()), name: need(reader.string()), id: takeId(reader) };
  });
  checkMessages(messages, countMax);
  return { released, production: { seconds, countMax, added, repeated }, messages };
}

/** True if a Redis stream's idempotence state has neither messages nor custom settings. */
export const isUnusedProduction = (
  { seconds, countMax }: Pick<ProductionState, "seconds" | "countMax">,
  messages: number,
): boolean => seconds === 100 && countMax === 100 && messages === 0;

/** @throws Invalid */
export function checkLimits(seconds: number, countMax: number): void {
  check(seconds >= 1 && seconds <= productionMax.seconds);
  check(countMax >= 1 && countMax <= productionMax.countMax);
}

/** Converts the producers of Redis 8.6 and later. @throws Invalid */
export function productionOf(producers: RdbProducers<Buffer>): Omit<StreamExtras, "released"> {
  const { seconds, countMax, added, repeated } = producers;
  const messages = producers.messages.flatMap((own) => own.slice(-countMax));
  checkMessages(messages, countMax);
  const isUnused = isUnusedProduction({ seconds, countMax }, added + messages.length);
  return { production: isUnused ? null : { seconds, countMax, added, repeated }, messages };
}

/** A producer's messages are consecutive and have distinct names. */
function checkMessages(messages: readonly Produced[], countMax: number): void {
  const producers = new DistinctBytes();
  let names = new DistinctBytes();
  let count = 0;
  for (const [n, { producer, name }] of messages.entries()) {
    if (n === 0 || !producer.equals(messages[n - 1].producer)) {
      check(producers.add(producer));
      names = new DistinctBytes();
      count = 0;
    }
    check(names.add(name) && ++count <= countMax);
  }
}

export function storeProduction(stream: Stream, { production, messages }: StreamExtras): void {
  if (production === null) return;
  const stored = new Production(stream, production, 0);
  stored.save();
  for (const message of messages) stored.store(message);
}
