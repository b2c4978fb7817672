/**
 * Writes the commands that give a key of a Redis replica its new value. They use only syntax and
 * DUMP payloads that Redis 7.0, Redis 8 and Valkey all accept. Field expiries and the types of
 * modules are the exceptions, and are reported as required features.
 * @module
 */
import { assert } from "../base/assert.ts";
import { formatDouble } from "../resp/numbers.ts";
import { payloadOf } from "../state/commands/rdb/dumping.ts";
import { olderPayload } from "../state/commands/rdb/older.ts";
import { seriesAt } from "../state/commands/timeseries/links.ts";
import { rowOf } from "../state/commands/value-types/table.ts";
import type { Database, ValueType } from "../state/keyspace/api.ts";
import type { StringView } from "../state/keyspace/collections.ts";
import { chunkBytes } from "../state/keyspace/pages/chunks.ts";
import { expiryIn, headerBytesOf } from "../state/keyspace/pages/field-value.ts";
import type { Edit } from "../state/keyspace/slots/edits.ts";
import { openStream } from "../state/keyspace/streams/stream.ts";
import { writeBlob, writeBlobEdits } from "./blob-commands.ts";
import type { CommandWriter } from "./command-writer.ts";
import { writeListEdits } from "./list-commands.ts";
import { writeSeriesEdits } from "./series-commands.ts";
import { writeStreamEdits } from "./stream-commands.ts";

/** An existing key. */
export interface StoredKey {
  readonly db: Database;
  readonly key: Buffer;
  readonly type: ValueType;
  /** In ms since 1970, or 0 for none. */
  readonly expireAt: number;
  /** The size of the elements of a value with pages, or 0 for a value in a single record. */
  readonly pagedBytes: number;
}

/** A longer string is sent in pieces, which leave out its runs of zeros. */
const wholeStringBytesMax = 16 << 20;
const zeros = Buffer.alloc(chunkBytes);

function writeField(out: CommandWriter, key: Buffer, name: Buffer, value: Buffer, at = 0): void {
  out.elements("HSET", key, name, value);
  if (at === 0) return;
  out.features.add("field-expiry");
  out.command("HPEXPIREAT", key, at, "FIELDS", 1, name);
}

function writeString(out: CommandWriter, key: Buffer, string: StringView): void {
  const { length } = string;
  if (length <= wholeStringBytesMax) {
    out.command("SET", key, string.read(0, length));
    return;
  }
  out.command("SETRANGE", key, length - 1, zeros.subarray(0, 1));
  string.visit(0, length, (piece, offset) => {
    if (!piece.equals(zeros.subarray(0, piece.length))) out.command("SETRANGE", key, offset, piece);
  });
}

/** Creates a key that the replica does not have, a limited number of elements at a time. */
function writeElements(
  out: CommandWriter,
  { db, key }: StoredKey,
  type: Exclude<ValueType, "stream" | "json">,
): void {
  if (type === "string") writeString(out, key, db.string(key));
  else if (type === "blob") writeBlob(out, key, db.blob(key));
  else if (type === "hash") {
    const hash = db.hash(key);
    hash.visit(0, hash.length, (names, start, end, values, valueStart, valueEnd, at) => {
      writeField(out, key, names.subarray(start, end), values.subarray(valueStart, valueEnd), at);
    });
  } else if (type === "zset") {
    const sorted = db.sortedSet(key);
    sorted.visit(0, sorted.length, (buffer, start, end, score) => {
      out.elements("ZADD", key, formatDouble(score), buffer.subarray(start, end));
    });
  } else {
    const view = db[type satisfies "list" | "set"](key);
    view.visit(0, view.length, (buffer, start, end) => {
      out.elements(type === "list" ? "RPUSH" : "SADD", key, buffer.subarray(start, end));
    });
  }
}

/** True for a hash whose fields may expire. Its payload differs between Redis and Valkey. */
const isTimedHash = ({ db, key, type }: StoredKey): boolean =>
  type === "hash" && db.hash(key).firstExpireAt > 0;

function requireModule(out: CommandWriter, { db, key, type }: StoredKey): void {
  const { module } = rowOf(db, key, type);
  if (module !== undefined) out.features.add(module.group);
}

/** Replaces whatever the replica has under the key. */
export function writeValue(out: CommandWriter, stored: StoredKey): void {
  const { db, key, type, expireAt, pagedBytes } = stored;
  out.requireRoom(pagedBytes);
  requireModule(out, stored);
  // No command can recreate the pending entries of a stream whose entries have been deleted, or the
  // open bucket of a rule, and JSON.SET refuses the deepest documents.
  const isIndivisible = type === "stream" || type === "json" || seriesAt(db, key) !== null;
  // A string or a blob without pages may still be long, because its gaps are not stored.
  const isSmall = pagedBytes === 0 && type !== "string" && type !== "blob";
  if (isIndivisible || (isSmall && !isTimedHash(stored))) {
    const payload = payloadOf(db, key, type) as Buffer;
    const older = olderPayload(payload) ?? payload;
    out.command("RESTORE", key, expireAt, older, "REPLACE", "ABSTTL");
    return;
  }
  out.command("UNLINK", key);
  writeElements(out, stored, type);
  if (expireAt > 0) out.command("PEXPIREAT", key, expireAt);
}

function writeEdit(
  out: CommandWriter,
  key: Buffer,
  type: "string" | "hash" | "set" | "zset",
  { change, place, name, value }: Edit,
): void {
  const isRemoval = change === "remove";
  if (type === "string") {
    if (value.length > 0) out.command("SETRANGE", key, place, value);
  } else if (type === "set") out.elements(isRemoval ? "SREM" : "SADD", key, name);
  else if (isRemoval) out.elements(type === "hash" ? "HDEL" : "ZREM", key, name);
  else if (type === "zset") out.elements("ZADD", key, formatDouble(value.readDoubleBE()), name);
  else {
    const own = value.subarray(headerBytesOf(value, 0, value.length));
    writeField(out, key, name, own, expiryIn(value, 0, value.length));
  }
}

/**
 * Repeats the edits of a value that the replica has. It does not change the key's expiry.
 * @returns false if the whole value must be sent instead of the commands written so far.
 */
export function writeEdits(out: CommandWriter, stored: StoredKey, edits: Iterable<Edit>): boolean {
  const { db, key, type } = stored;
  if (type === "list") return writeListEdits(out, key, db.list(key), edits);
  if (type === "stream") return writeStreamEdits(out, key, openStream(db.stream(key))!, edits);
  const series = seriesAt(db, key);
  if (series !== null) return writeSeriesEdits(out, series, edits);
  if (type === "blob") writeBlobEdits(out, key, db.blob(key), edits);
  else
    for (const edit of edits) {
      assert(type !== "json", "a document is always replaced as a whole");
      writeEdit(out, key, type, edit);
    }
  return true;
}
