/**
 * Parses streams in the RDB data of Redis 5.0 to 8.8 (rdb.c). RESTORE has all the bytes, whereas an
 * import waits for them, so the parser only yields its steps and the caller runs them.
 * @module
 */

import { idBytes, idOf, zeroId } from "../../keyspace/streams/ids.ts";
import type { ProductionState } from "../../keyspace/streams/production.ts";
import { rdbType } from "./payload.ts";
import type { RdbReader } from "./strings.ts";

/** Thrown for invalid data. */
export class Invalid extends Error {}

export function need<Value>(value: Value | null | undefined): Value {
  if (value === null || value === undefined) throw new Invalid();
  return value;
}

export function check(isValid: boolean): void {
  if (!isValid) throw new Invalid();
}

export function readCount(reader: RdbReader): number {
  const count = reader.length();
  check(count >= 0);
  return count;
}

export function readList<Item>(reader: RdbReader, read: () => Item): Item[] {
  const items: Item[] = [];
  for (let left = readCount(reader); left > 0; left--) items.push(read());
  return items;
}

/** An id as two numbers. */
const readId = (reader: RdbReader): Buffer => idOf(need(reader.long()), need(reader.long()));

export const takeId = (reader: RdbReader): Buffer => need(reader.take(idBytes));

const takeTime = (reader: RdbReader): bigint => need(reader.take(8)).readBigInt64LE();
const readSigned = (reader: RdbReader): bigint => BigInt.asIntN(64, need(reader.long()));

export interface RdbPending<Id> {
  readonly id: Id;
  readonly deliveredMs: bigint;
  readonly deliveries: bigint;
}

interface RdbConsumer<Id> {
  readonly name: Buffer;
  readonly seenMs: bigint;
  /** Null before Redis 7.2. */
  readonly activeMs: bigint | null;
  /** The reader's position at `activeMs`. */
  readonly activeAt: number;
  readonly ids: readonly Id[];
}

export interface RdbGroup<Id> {
  readonly name: Buffer;
  readonly lastId: Id;
  /** Null before Redis 7.0. */
  readonly entriesRead: bigint | null;
  readonly pending: readonly RdbPending<Id>[];
  readonly consumers: readonly RdbConsumer<Id>[];
  /** Pending entries without a consumer, in the order in which XNACK released them. */
  readonly released: readonly Id[];
}

export interface RdbProducers<Id> extends ProductionState {
  /** For each producer. */
  readonly messages: readonly { producer: Buffer; name: Buffer; id: Id }[][];
}

/** Everything except the entries. */
export interface RdbStream<Id, Group> {
  readonly length: number;
  readonly lastId: Id;
  readonly maxDeletedId: Id;
  /** Null before Redis 7.0. */
  readonly entriesAdded: bigint | null;
  readonly groups: readonly Group[];
  /** Null before Redis 8.6. */
  readonly producers: RdbProducers<Id> | null;
}

/**
 * Decides how the parts are decoded and checked. Hazard: a refused RESTORE is charged for the
 * strings that it has read, so the place of each check is part of the feature level.
 */
interface StreamVisitor<Id, Group> {
  /** The step that consumes the two strings of a node. */
  node(reader: RdbReader): unknown;
  name(reader: RdbReader): Buffer;
  id(bytes: Buffer): Id;
  group(group: RdbGroup<Id>): Group;
  checkLength?(length: number): void;
  checkPending?(pending: readonly RdbPending<Id>[]): void;
  checkGroups?(groups: readonly Group[], lastId: Id): void;
  checkLimits?(seconds: number, countMax: number): void;
  beforeMessage?(producer: Buffer): void;
}

/** It may be repeated from the same position if it runs out of bytes. @throws Invalid */
type Step<Result> = (reader: RdbReader) => Result;
/** Receives the result of each step that it yields. */
type Parser<Result> = Generator<Step<unknown>, Result, unknown>;

function* one<Result>(step: Step<Result>): Parser<Result> {
  return (yield step) as Result;
}

function* list<Item>(step: Step<Item>): Parser<Item[]> {
  const items: Item[] = [];
  for (let left = yield* one(readCount); left > 0; left--) items.push((yield step) as Item);
  return items;
}

function* parseGroup<Id, Group>(type: number, visitor: StreamVisitor<Id, Group>): Parser<Group> {
  const id = (reader: RdbReader): Id => visitor.id(takeId(reader));
  const name = yield* one(visitor.name);
  const lastId = visitor.id(yield* one(readId));
  const entriesRead = type >= rdbType.stream ? yield* one(readSigned) : null;
  const pending = yield* list((reader) => ({
    id: id(reader),
    deliveredMs: takeTime(reader),
    deliveries: readSigned(reader),
  }));
  visitor.checkPending?.(pending);
  const consumers: RdbConsumer<Id>[] = [];
  for (let left = yield* one(readCount); left > 0; left--) {
    const consumer = yield* one((reader) => ({
      name: visitor.name(reader),
      seenMs: takeTime(reader),
      activeAt: reader.at,
      activeMs: type >= rdbType.activeStream ? takeTime(reader) : null,
    }));
    consumers.push(Object.assign(consumer, { ids: yield* list(id) }));
  }
  const released = type >= rdbType.releasedStream ? yield* list(id) : [];
  return visitor.group({ name, lastId, entriesRead, pending, consumers, released });
}

function* parseProducers<Id>(visitor: StreamVisitor<Id, unknown>): Parser<RdbProducers<Id>> {
  const seconds = yield* one(readCount);
  const countMax = yield* one(readCount);
  visitor.checkLimits?.(seconds, countMax);
  const messages = [];
  for (let left = yield* one(readCount); left > 0; left--) {
    const producer = yield* one(visitor.name);
    const message = (reader: RdbReader) => {
      visitor.beforeMessage?.(producer);
      return { producer, name: visitor.name(reader), id: visitor.id(readId(reader)) };
    };
    messages.push(yield* list(message));
  }
  const added = yield* one(readCount);
  const repeated = yield* one(readCount);
  return { seconds, countMax, messages, added, repeated };
}

/** @param type - One of `streamTypes`. */
export function* parseStream<Id, Group>(
  type: number,
  visitor: StreamVisitor<Id, Group>,
): Parser<RdbStream<Id, Group>> {
  for (let left = yield* one(readCount); left > 0; left--) yield visitor.node;
  const length = yield* one(readCount);
  visitor.checkLength?.(length);
  const lastId = visitor.id(yield* one(readId));
  const hasCounters = type >= rdbType.stream;
  // The first id follows from the entries.
  if (hasCounters) yield readId;
  const maxDeletedId = visitor.id(hasCounters ? yield* one(readId) : zeroId);
  const entriesAdded = hasCounters ? yield* one((reader) => need(reader.long())) : null;
  const groups: Group[] = [];
  for (let left = yield* one(readCount); left > 0; left--)
    groups.push(yield* parseGroup(type, visitor));
  visitor.checkGroups?.(groups, lastId);
  const producers = type >= rdbType.producedStream ? yield* parseProducers(visitor) : null;
  return { length, lastId, maxDeletedId, entriesAdded, groups, producers };
}

/** Runs all steps on bytes that are in memory. @throws Invalid */
export function runParser<Result>(reader: RdbReader, parser: Parser<Result>): Result {
  let next = parser.next();
  while (next.done !== true) next = parser.next(next.value(reader));
  return next.value;
}

export const skipNode = (reader: RdbReader): void =>
  check(reader.skipString() && reader.skipString());

const noName = Buffer.alloc(0);
const skipping: StreamVisitor<null, RdbGroup<null>> = {
  node: skipNode,
  name: (reader) => need(reader.skipString() ? noName : null),
  id: () => null,
  group: (group) => group,
};

/** Moves past a stream without decoding any string. @throws Invalid */
export const skipStream = (reader: RdbReader, type: number) =>
  runParser(reader, parseStream(type, skipping));
