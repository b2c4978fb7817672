/**
 * Decodes DUMP payloads of Redis up to 8.8 and of Valkey up to 9.1, and stores their values.
 * Hazard: a payload is untrusted, so it is decoded completely before anything changes, and a small
 * payload must not exhaust memory, because its log entry would crash the process again at every
 * start.
 * @module
 */

import type { Database } from "../../keyspace/api.ts";
import { type Budget, ValueSize } from "../../keyspace/budget.ts";
import { DistinctBytes } from "../distinct.ts";
import { doubleOf } from "../doubles.ts";
import { decodeIntset, decodeZiplist, decodeZipmap } from "./compact.ts";
import { decodeListpack } from "./listpack.ts";
import { footerBytes, rdbType, streamTypes, versionIn } from "./payload.ts";
import { type LoadedStream, readStream, storeStream, streamSize } from "./stream-loading.ts";
import { decodedBytesMax, RdbReader } from "./strings.ts";
import { readTimedHash, type TimedHash, timedLayoutOf } from "./timed-hash.ts";

export type LoadedValue =
  | { readonly type: "string"; readonly value: Buffer }
  /**
   * For a hash: fields and values. For a sorted set: members, with their scores kept separately.
   */
  | { readonly type: "list" | "set" | "hash"; readonly values: Buffer[]; readonly isListed?: true }
  | { readonly type: "zset"; readonly values: Buffer[]; readonly scores: number[] }
  | TimedHash
  | LoadedStream;

type LoadedElements = Extract<LoadedValue, { values: Buffer[] }>;

type Decode = (bytes: Buffer) => Buffer[] | null;

const { NaN: invalid } = Number;
const plainNode = 1;
const packedNode = 2;

/** The elements of all nodes of a list. */
function readNodes(reader: RdbReader, decode: Decode, hasKinds: boolean): Buffer[] | null {
  const count = reader.length();
  const found: Buffer[][] = [];
  for (let n = 0; n < count; n++) {
    const kind = hasKinds ? reader.length() : packedNode;
    const bytes = reader.string();
    if (bytes === null || (kind !== plainNode && kind !== packedNode)) return null;
    const elements = kind === plainNode ? [bytes] : decode(bytes);
    if (elements === null || !reader.admits(elements.length)) return null;
    found.push(elements);
  }
  return found.flat();
}

/**
 * A score as text, after its length. Three lengths denote special values. Returns NaN if it is
 * invalid.
 */
export function textScore(reader: RdbReader): number {
  const length = reader.take(1)?.[0];
  if (length === undefined || length === 253) return invalid;
  if (length > 253) return length === 254 ? Infinity : -Infinity;
  const text = reader.take(length);
  return text === null ? invalid : doubleOf(text.toString("latin1"));
}

function sortedSet(values: Buffer[], scores: number[]): LoadedValue | null {
  return scores.some(Number.isNaN) ? null : { type: "zset", values, scores };
}

function readScored(
  reader: RdbReader,
  readScore: (reader: RdbReader) => number,
): LoadedValue | null {
  const count = reader.length();
  const values: Buffer[] = [];
  const scores: number[] = [];
  for (let n = 0; n < count; n++) {
    const value = reader.string();
    if (value === null) return null;
    values.push(value);
    scores.push(readScore(reader));
  }
  return sortedSet(values, scores);
}

/** No server writes a longer score, and a much longer one would not fit into a string. */
const scoreBytesMax = 5120;

/** Splits a list of alternating members and scores. */
function pairedScores(rows: Buffer[] | null): LoadedValue | null {
  if (rows === null || rows.length % 2 !== 0) return null;
  const scores = rows.filter((_, n) => n % 2 === 1);
  return sortedSet(
    rows.filter((_, n) => n % 2 === 0),
    scores.map((score) =>
      score.length > scoreBytesMax ? invalid : doubleOf(score.toString("latin1")),
    ),
  );
}

function decodeValue(type: number, version: number, reader: RdbReader): LoadedValue | null {
  if (streamTypes.includes(type)) return readStream(reader, type);
  const layout = timedLayoutOf(type, version);
  if (layout !== null) return readTimedHash(reader, layout);
  const packed = (decode: Decode): Buffer[] | null => {
    const bytes = reader.string();
    const elements = bytes && decode(bytes);
    return elements !== null && reader.admits(elements.length) ? elements : null;
  };
  const as = (kind: "list" | "set" | "hash", values: Buffer[] | null): LoadedValue | null =>
    values && { type: kind, values };
  switch (type) {
    case rdbType.string: {
      const value = reader.string();
      return value && { type: "string", value };
    }
    case rdbType.list:
      return as("list", reader.strings(1));
    case rdbType.listZiplist:
      return as("list", packed(decodeZiplist));
    case rdbType.listZiplists:
      return as("list", readNodes(reader, decodeZiplist, false));
    case rdbType.listNodes:
      return as("list", readNodes(reader, decodeListpack, true));
    case rdbType.set:
      return as("set", reader.strings(1));
    case rdbType.setIntset:
      return as("set", packed(decodeIntset));
    case rdbType.setListpack: {
      const values = packed(decodeListpack);
      return values && { type: "set", values, isListed: true };
    }
    case rdbType.hash:
      return as("hash", reader.strings(2));
    case rdbType.hashZipmap:
      return as("hash", packed(decodeZipmap));
    case rdbType.hashZiplist:
      return as("hash", packed(decodeZiplist));
    case rdbType.hashListpack:
      return as("hash", packed(decodeListpack));
    case rdbType.zsetText:
      return readScored(reader, textScore);
    case rdbType.zset:
      return readScored(reader, (from) => from.take(8)?.readDoubleLE(0) ?? invalid);
    case rdbType.zsetZiplist:
      return pairedScores(packed(decodeZiplist));
    case rdbType.zsetListpack:
      return pairedScores(packed(decodeListpack));
    default:
      return null;
  }
}

/** False if a collection is empty, or contains a field or member twice. */
function isComplete(loaded: LoadedValue): boolean {
  if (loaded.type === "string" || loaded.type === "stream") return true;
  const { type, values } = loaded;
  if (values.length === 0) return false;
  if (type === "list") return true;
  if (type === "hash" && values.length % 2 !== 0) return false;
  const names = new DistinctBytes();
  return values.every((value, n) => (type === "hash" && n % 2 === 1) || names.add(value));
}

/**
 * The value of a valid payload (see `isPayload`); null if Redis would refuse it, or if it is
 * too large.
 * @param bytesMax - Memory that the value may take.
 */
export function decodePayload(payload: Buffer, bytesMax?: number): LoadedValue | null {
  return decodeWith(readerOf(payload, bytesMax), payload);
}

function readerOf(payload: Buffer, bytesMax?: number): RdbReader {
  return new RdbReader(payload.subarray(0, Math.max(0, payload.length - footerBytes)), 1, bytesMax);
}

function decodeWith(reader: RdbReader, payload: Buffer): LoadedValue | null {
  if (payload.length - footerBytes < 2) return null;
  const loaded = decodeValue(payload[0], versionIn(payload), reader);
  return loaded !== null && isComplete(loaded) ? loaded : null;
}

/** The same for a request, which is charged one unit for each byte of memory. @throws OverBudget */
export function decodePaid(budget: Budget, payload: Buffer): LoadedValue | null {
  const bytesMax = Math.min(decodedBytesMax, budget.left, budget.memory.temporaryMax);
  const reader = readerOf(payload, bytesMax);
  const loaded = decodeWith(reader, payload);
  const bytes = Math.min(bytesMax - reader.room, bytesMax + 1);
  // A node that is invalid at its end has already created an element for every two bytes, without
  // counting any.
  const wasted = loaded === null ? Math.min(32 * (payload.length + bytes), decodedBytesMax / 2) : 0;
  budget.pay(bytes + wasted);
  if (bytes > budget.memory.temporaryMax) budget.hold(bytes);
  return loaded;
}

/** The cost of `storeLoaded` for a key of this length. */
export function sizeOf(loaded: LoadedValue, keyBytes: number): ValueSize {
  if (loaded.type === "string") return ValueSize.ofString(loaded.value.length);
  if (loaded.type === "stream") return streamSize(loaded);
  const { type, values } = loaded;
  const size = new ValueSize();
  if (type !== "hash") for (const { length } of values) size.add(length, type === "zset" ? 2 : 1);
  else
    for (let n = 0; n < values.length; n += 2)
      size.add(values[n].length + values[n + 1].length, "expiries" in loaded ? 2 : 1);
  // Every field that expires before all earlier ones repositions the key in the index of expiring
  // hashes.
  let first = Number.POSITIVE_INFINITY;
  for (const expireAt of "expiries" in loaded ? loaded.expiries.toReversed() : []) {
    if (expireAt === 0 || expireAt >= first) continue;
    first = expireAt;
    size.add(keyBytes, 2);
  }
  return size;
}

/** Replaces the value of a key. @param expireAt - 0 for no expiry. */
export function storeLoaded(
  db: Database,
  key: Buffer,
  loaded: LoadedValue,
  expireAt: number,
): void {
  if (loaded.type === "string") {
    db.setString(key, loaded.value, { expireAt });
    return;
  }
  db.delete(key);
  if (loaded.type === "stream") storeStream(db, key, loaded);
  else storeElements(db, key, loaded);
  if (expireAt !== 0) db.setExpireAt(key, expireAt);
}

function storeElements(db: Database, key: Buffer, loaded: LoadedElements): void {
  const { values } = loaded;
  if (loaded.type === "zset") {
    const sorted = db.sortedSet(key);
    for (const [n, value] of values.entries()) sorted.set(value, loaded.scores[n]);
  } else if (loaded.type === "list") {
    const list = db.list(key);
    for (const value of values) list.insert(list.length, value);
  } else if (loaded.type === "set") {
    const set = db.set(key);
    set.beginAdds(values.length, loaded.isListed === true);
    for (const value of values) set.add(value);
  } else {
    const hash = db.hash(key);
    const expiries = "expiries" in loaded ? loaded.expiries : [];
    const set = (n: number) => hash.set(values[2 * n], values[2 * n + 1], expiries[n]);
    for (let n = 0; n < values.length / 2; n++) if (!expiries[n]) set(n);
    // Among fields with the same expiry, a small hash shows the newest first.
    for (let n = expiries.length - 1; n >= 0; n--) if (expiries[n] > 0) set(n);
  }
}
