/**
 * The RDB types of hashes whose fields expire. Redis and Valkey use different ones, and neither can
 * load the other's.
 *
 *   Redis, table     first expiry i64 | count | count × (expiry − first + 1, or 0 | field | value)
 *   Redis, listpack  first expiry i64 | listpack of (field, value, expiry or 0)
 *   Valkey           count | count × (field | value | expiry i64, or −1)
 *
 * The release candidates of Redis 7.4 wrote no first expiry, and plain times in a table. An i64 is
 * little-endian, and times are ms since 1970.
 * @module
 */
import { fieldExpireAtMax } from "../../keyspace/pages/field-value.ts";
import { decodeListpack, listpackOf } from "./listpack.ts";
import { sealPayload } from "./payload.ts";
import { encodeLength, encodeLong, encodeString, type RdbReader } from "./strings.ts";

const timedHashType = { valkey: 22, table: 24, listpack: 25 } as const;
/** The first RDB versions with these types: Redis 7.4 and Valkey 9.0. */
export const timedHashVersion = { redis: 12, valkey: 80 } as const;

/** The server that must be able to load a payload. */
export type Dialect = keyof typeof timedHashVersion;

export interface TimedHash {
  readonly type: "hash";
  /** Fields and values. */
  readonly values: Buffer[];
  /** One for each field, or 0 if the field does not expire. */
  readonly expiries: number[];
}

function encodeTime(ms: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64LE(BigInt(ms));
  return bytes;
}

/**
 * Encodes a hash field by field: `head`, then each `row`.
 * @param first - A lower bound on the fields' expiry times.
 */
export function timedTable(dialect: Dialect, first: number, count: number) {
  const isValkey = dialect === "valkey";
  return {
    type: isValkey ? timedHashType.valkey : timedHashType.table,
    head: [...(isValkey ? [] : [encodeTime(first)]), encodeLength(count)],
    row(field: Buffer, value: Buffer, at: number): Buffer[] {
      const pair = [encodeString(field), encodeString(value)];
      if (isValkey) return [...pair, encodeTime(at || -1)];
      return [encodeLong(BigInt(at === 0 ? 0 : at - first + 1)), ...pair];
    },
  };
}

/** At least one field must have an expiry. */
export function timedHashPayload(
  { values, expiries }: Omit<TimedHash, "type">,
  isCompact: boolean,
  dialect: Dialect,
): Buffer {
  const seal = (type: number, parts: Buffer[]) =>
    sealPayload(type, parts, timedHashVersion[dialect]);
  const pair = (n: number): [Buffer, Buffer] => [values[2 * n], values[2 * n + 1]];
  const first = expiries.reduce((least, at) => Math.min(least, at || least), fieldExpireAtMax);
  if (isCompact && dialect === "redis") {
    const rows = expiries.flatMap((at, n) => [...pair(n), Buffer.from(String(at))]);
    const listpack = encodeString(listpackOf(rows));
    return seal(timedHashType.listpack, [encodeTime(first), listpack]);
  }
  const { type, head, row } = timedTable(dialect, first, expiries.length);
  return seal(type, [...head, ...expiries.flatMap((at, n) => row(...pair(n), at))]);
}

/** NaN at the end of the bytes. */
const readTime = (reader: RdbReader): number =>
  Number(reader.take(8)?.readBigInt64LE() ?? Number.NaN);

export interface TimedLayout {
  readonly form: "listpack" | "table" | "valkey";
  /** The value begins with the first expiry. */
  readonly hasFirst: boolean;
}

/** Null for any other type. @param version - The RDB version of the file or payload. */
export function timedLayoutOf(type: number, version: number): TimedLayout | null {
  if (type === timedHashType.table) return { form: "table", hasFirst: true };
  if (type === timedHashType.listpack) return { form: "listpack", hasFirst: true };
  const isRedis = version === timedHashVersion.redis;
  if (type === timedHashType.valkey) return { form: isRedis ? "table" : "valkey", hasFirst: false };
  return isRedis && type === 23 ? { form: "listpack", hasFirst: false } : null;
}

function readListpack(reader: RdbReader, { values, expiries }: TimedHash): boolean {
  const bytes = reader.string();
  const rows = bytes && decodeListpack(bytes);
  if (rows === null || rows.length % 3 !== 0 || !reader.admits(rows.length)) return false;
  for (let n = 0; n < rows.length; n += 3) {
    const text = rows[n + 2].toString("latin1", 0, 21);
    if (!/^\d{1,19}$/.test(text)) return false;
    values.push(rows[n], rows[n + 1]);
    expiries.push(Number(text));
  }
  return true;
}

function readRow(reader: RdbReader, isValkey: boolean, first: number, into: TimedHash): boolean {
  const after = isValkey ? 0 : reader.length();
  const field = reader.string();
  const value = reader.string();
  if (after < 0 || field === null || value === null) return false;
  const expireAt = isValkey ? readTime(reader) : after === 0 ? -1 : first + after - 1;
  into.values.push(field, value);
  into.expiries.push(expireAt === -1 ? 0 : Math.max(1, expireAt));
  return !Number.isNaN(expireAt);
}

/**
 * Reads the beginning of a value. `count` calls of `step` read the rest. A step adds fields with
 * their times as they are, and returns false if the data is invalid.
 */
export function beginTimedHash(reader: RdbReader, { form, hasFirst }: TimedLayout) {
  const first = hasFirst ? readTime(reader) : 1;
  if (form === "listpack") return { count: 1, step: readListpack };
  const step = (from: RdbReader, into: TimedHash) => readRow(from, form === "valkey", first, into);
  return { count: reader.length(), step };
}

/**
 * Null if the value is invalid. Valkey allows later expiries than Redis. These are clamped to the
 * latest possible time, in the year 4199.
 */
export function readTimedHash(reader: RdbReader, layout: TimedLayout): TimedHash | null {
  const found: TimedHash = { type: "hash", values: [], expiries: [] };
  const { count, step } = beginTimedHash(reader, layout);
  for (let n = 0; n < count; n++) if (!step(reader, found)) return null;
  return { ...found, expiries: found.expiries.map((at) => Math.min(at, fieldExpireAtMax)) };
}
