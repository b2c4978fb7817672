/**
 * Decodes DUMP payloads of Redis up to 8.8 and of Valkey up to 9.1, and stores their values.
 * Hazard: a payload is untrusted, so it is decoded completely before anything changes, and a small
 * payload must not exhaust memory, because its log entry would crash the process again at every
 * start.
 * @module
 */

import { allFeatures } from "../../../base/feature-level.ts";
import type { Database } from "../../keyspace/api.ts";
import { Budget, ValueSize } from "../../keyspace/budget.ts";
import { Slices } from "../../keyspace/byte-strings.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { type HashSecret, hashSecret } from "../../keyspace/pages/hash.ts";
import { doubleOf } from "../doubles.ts";
import { seriesType } from "../timeseries/type.ts";
import { bodyLengthOf } from "../value-types/blobs.ts";
import { formRows } from "../value-types/table.ts";
import { blobSize, type LoadedBlob, readBlob, storeBlob } from "./blobs.ts";
import { decodeIntset, decodeZiplist, decodeZipmap } from "./compact.ts";
import { type LoadedJson, readJson } from "./json.ts";
import { addListpack } from "./listpack.ts";
import { nextModuleType } from "./modules.ts";
import { footerBytes, rdbType, streamTypes, versionIn } from "./payload.ts";
import { type LoadedSeries, readSeries, seriesSize, storeSeries } from "./series.ts";
import { type LoadedStream, readStream, storeStream, streamSize } from "./stream-loading.ts";
import { decodedBytesMax, RdbReader } from "./strings.ts";
import { readTimedHash, type TimedHash, timedLayoutOf } from "./timed-hash.ts";

export type LoadedValue =
  | { readonly type: "string"; readonly value: Buffer }
  | { readonly type: "list" | "set" | "zset"; readonly members: Slices; readonly isListed?: true }
  | LoadedBlob
  | LoadedHash
  | LoadedJson
  | LoadedSeries
  | LoadedStream;

interface LoadedHash {
  readonly type: "hash";
  /** The fields. Their scores are their expiries, if the hash has any. */
  readonly members: Slices;
  readonly values: Slices;
  /** The same in the form that `timedHashPayload` accepts, if the hash has expiries. */
  readonly timed?: TimedHash;
}

/** Appends the elements of a compact encoding. @returns false if it is invalid. */
type Decode = (bytes: Buffer, into: Slices) => boolean;

function decoderOf(decode: (bytes: Buffer) => Buffer[] | null): Decode {
  return (bytes, into) => {
    const elements = decode(bytes);
    for (const element of elements ?? []) into.add(element);
    return elements !== null;
  };
}

const addZiplist = decoderOf(decodeZiplist);

const { NaN: invalid } = Number;
const plainNode = 1;
const packedNode = 2;

/** Reads a string in a compact encoding. @returns `into`, or null if the data is invalid. */
function readPacked(reader: RdbReader, decode: Decode, into = new Slices()): Slices | null {
  const before = into.length;
  const bytes = reader.string();
  return bytes !== null && decode(bytes, into) && reader.admits(into.length - before) ? into : null;
}

/** The elements of all nodes of a list. */
function readNodes(reader: RdbReader, decode: Decode, hasKinds: boolean): Slices | null {
  const found = new Slices();
  for (let left = reader.length(); left > 0; left--) {
    const kind = hasKinds ? reader.length() : packedNode;
    if (kind === plainNode && reader.addString(found)) continue;
    if (kind !== packedNode || readPacked(reader, decode, found) === null) return null;
  }
  return found;
}

/** Reads a count and that many strings, each followed by a score if there is a `readScore`. */
function readStrings(reader: RdbReader, readScore?: (from: RdbReader) => number): Slices | null {
  const found = new Slices();
  for (let left = reader.length(); left > 0; left--) {
    if (!reader.addString(found)) return null;
    if (readScore !== undefined) found.scores.push(readScore(reader));
  }
  return found;
}

function readHash(reader: RdbReader): LoadedHash | null {
  const members = new Slices();
  const values = new Slices();
  for (let left = reader.length(); left > 0; left--)
    if (!reader.addString(members) || !reader.addString(values)) return null;
  return { type: "hash", members, values };
}

/** Splits a list of alternating fields and values. */
function pairedValues(rows: Slices | null): LoadedHash | null {
  if (rows === null || rows.length % 2 !== 0) return null;
  return { type: "hash", members: rows.everySecond(0), values: rows.everySecond(1) };
}

function withExpiries(timed: TimedHash | null): LoadedHash | null {
  const hash = timed && pairedValues(Slices.of(timed.values));
  if (timed === null || hash === null) return null;
  hash.members.scores = timed.expiries;
  return { ...hash, timed };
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

const binaryScore = (reader: RdbReader): number => reader.double();

/** No server writes a longer score, and a much longer one would not fit into a string. */
const scoreBytesMax = 5120;

/** Splits a list of alternating members and scores. */
function pairedScores(rows: Slices | null): Slices | null {
  if (rows === null || rows.length % 2 !== 0) return null;
  const members = rows.everySecond(0);
  for (let n = 1; n < rows.length; n += 2) {
    const isValid = rows.lengthOf(n) <= scoreBytesMax;
    members.scores.push(isValid ? doubleOf(rows.at(n).toString("latin1")) : invalid);
  }
  return members;
}

function decodeValue(type: number, version: number, reader: RdbReader): LoadedValue | null {
  if (streamTypes.includes(type)) return readStream(reader, type);
  const layout = timedLayoutOf(type, version);
  if (layout !== null) return withExpiries(readTimedHash(reader, layout));
  const packed = (decode: Decode): Slices | null => readPacked(reader, decode);
  const as = (kind: "list" | "set" | "zset", members: Slices | null): LoadedValue | null =>
    members && { type: kind, members };
  switch (type) {
    case rdbType.string: {
      const value = reader.string();
      return value && { type: "string", value };
    }
    case rdbType.list:
      return as("list", readStrings(reader));
    case rdbType.listZiplist:
      return as("list", packed(addZiplist));
    case rdbType.listZiplists:
      return as("list", readNodes(reader, addZiplist, false));
    case rdbType.listNodes:
      return as("list", readNodes(reader, addListpack, true));
    case rdbType.set:
      return as("set", readStrings(reader));
    case rdbType.setIntset:
      return as("set", packed(decoderOf(decodeIntset)));
    case rdbType.setListpack: {
      const members = packed(addListpack);
      return members && { type: "set", members, isListed: true };
    }
    case rdbType.hash:
      return readHash(reader);
    case rdbType.hashZipmap:
      return pairedValues(packed(decoderOf(decodeZipmap)));
    case rdbType.hashZiplist:
      return pairedValues(packed(addZiplist));
    case rdbType.hashListpack:
      return pairedValues(packed(addListpack));
    case rdbType.zsetText:
      return as("zset", readStrings(reader, textScore));
    case rdbType.zset:
      return as("zset", readStrings(reader, binaryScore));
    case rdbType.zsetZiplist:
      return as("zset", pairedScores(packed(addZiplist)));
    case rdbType.zsetListpack:
      return as("zset", pairedScores(packed(addListpack)));
    default:
      return null;
  }
}

/** False if a collection is empty, has an invalid score, or contains a field or member twice. */
function isComplete(loaded: LoadedValue, secret: HashSecret): boolean {
  if ("value" in loaded || !("members" in loaded)) return true;
  const { type, members } = loaded;
  if (members.length === 0 || members.scores.includes(invalid)) return false;
  return type === "list" || members.areDistinct(secret);
}

/** For payloads that no client has chosen. With colliding hashes, the check takes O(N log N). */
const publicSecret = hashSecret(0);

/**
 * The value of a valid payload (see `isPayload`); null if Redis would refuse it, or if it is
 * too large.
 * @param bytesMax - Memory that the value may take.
 */
export function decodePayload(payload: Buffer, bytesMax?: number): LoadedValue | null {
  return decodeWith(readerOf(payload, bytesMax), payload, {
    budget: new Budget(),
    secret: publicSecret,
    has: allFeatures.has,
  });
}

/** Like `decodePayload`, but null unless the value is a hash with expiring fields. */
export function decodeTimedHash(payload: Buffer): TimedHash | null {
  const loaded = decodePayload(payload);
  return loaded?.type === "hash" ? (loaded.timed ?? null) : null;
}

function readerOf(payload: Buffer, bytesMax?: number): RdbReader {
  return new RdbReader(payload.subarray(0, Math.max(0, payload.length - footerBytes)), 1, bytesMax);
}

function decodeWith(
  reader: RdbReader,
  payload: Buffer,
  db: Pick<Database, "budget" | "secret" | "has">,
): LoadedValue | null {
  if (payload.length - footerBytes < 2) return null;
  if (payload[0] === rdbType.module) {
    const type = nextModuleType(reader);
    if (type === formRows.json) return readJson(reader, db.budget);
    return type === seriesType && db.has("time-series") ? readSeries(reader) : readBlob(reader, db);
  }
  const loaded = decodeValue(payload[0], versionIn(payload), reader);
  return loaded !== null && isComplete(loaded, db.secret) ? loaded : null;
}

/**
 * The same for a request, which is charged one unit for each byte of memory.
 * @throws OverBudget; CommandError instead of returning null, if the reason is worth telling.
 */
export function decodePaid(db: Database, payload: Buffer): LoadedValue | null {
  const { budget } = db;
  const bytesMax = Math.min(decodedBytesMax, budget.left, budget.memory.temporaryMax);
  const reader = readerOf(payload, bytesMax);
  const loaded = decodeWith(reader, payload, db);
  const bytes = Math.min(bytesMax - reader.room, bytesMax + 1);
  // A node that is invalid at its end has already created an element for every two bytes, without
  // counting any.
  const wasted = loaded === null ? Math.min(32 * (payload.length + bytes), decodedBytesMax / 2) : 0;
  budget.pay(bytes + wasted);
  if (bytes > budget.memory.temporaryMax) budget.hold(bytes);
  if (reader.problem !== undefined)
    throw new CommandError(`ERR Bad data format: ${reader.problem}; nothing was changed`);
  return loaded;
}

/** The cost of `storeLoaded` for a key of this length. */
export function sizeOf(loaded: LoadedValue, keyBytes: number): ValueSize {
  if ("value" in loaded) return ValueSize.ofString(loaded.value.length);
  if (loaded.type === "stream") return streamSize(loaded);
  if (loaded.type === "series") return seriesSize(loaded);
  if (loaded.type === "blob") {
    const { blobType, head, pieces } = loaded;
    return blobSize(head, bodyLengthOf(blobType, head), pieces.length);
  }
  const { members } = loaded;
  if (loaded.type !== "hash") return members.sizeIn(loaded.type === "zset" ? 2 : 1);
  const size = new ValueSize();
  for (let n = 0; n < members.length; n++)
    size.add(members.lengthOf(n) + loaded.values.lengthOf(n), loaded.timed ? 2 : 1);
  // Every field that expires before all earlier ones repositions the key in the index of expiring
  // hashes.
  let first = Number.POSITIVE_INFINITY;
  for (const expireAt of members.scores.toReversed()) {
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
  if (loaded.type === "json") db.setJson(key, loaded.value);
  else if (loaded.type === "stream") storeStream(db, key, loaded);
  else if (loaded.type === "series") storeSeries(db, key, loaded);
  else if (loaded.type === "blob") storeBlob(db, key, loaded);
  else if (loaded.type === "hash") db.hash(key).fill(loaded.members, loaded.values);
  else if (loaded.type === "zset") db.sortedSet(key).fill(loaded.members);
  else if (loaded.type === "list") db.list(key).fill(loaded.members);
  else {
    loaded.type satisfies "set";
    const set = db.set(key);
    set.beginAdds(loaded.members.length, loaded.isListed === true);
    set.fill(loaded.members);
  }
  if (expireAt !== 0) db.setExpireAt(key, expireAt);
}
