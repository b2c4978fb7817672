/**
 * Reads a list, set, hash or sorted set from RDB data in chunks, so that neither this process nor
 * the target has to hold the whole value in memory.
 * @module
 */

import { formatDouble } from "../../resp/numbers.ts";
import type { Word } from "../../resp/requests.ts";
import { doubleOf } from "../../state/commands/doubles.ts";
import { decodeIntset, decodeZiplist, decodeZipmap } from "../../state/commands/rdb/compact.ts";
import { decodeListpack } from "../../state/commands/rdb/listpack.ts";
import { textScore } from "../../state/commands/rdb/loading.ts";
import { rdbType } from "../../state/commands/rdb/payload.ts";
import {
  beginTimedHash,
  type TimedHash,
  type TimedLayout,
  timedLayoutOf,
} from "../../state/commands/rdb/timed-hash.ts";
import { countOf } from "./extent.ts";
import { corrupted, type PartReader, type RdbInput } from "./input.ts";

/** The limits for one chunk. A single element may exceed them. */
const itemsMax = 1000;
const itemBytesMax = 256 * 1024;

export interface Chunk {
  readonly kind: "list" | "set" | "hash" | "zset";
  /** The elements, in the form that RPUSH, SADD, HSET or ZADD expects. Never empty. */
  readonly words: Word[];
  /** For a hash with expiring fields, the expiry of each field, or 0 if it has none. */
  readonly expiries?: number[];
}

/** The type of a value, and the version of its RDB data. */
export interface Typed {
  readonly type: number;
  readonly version: number;
}

type Decode = (bytes: Buffer) => Buffer[] | null;

/** The arguments that one step through the data adds to a chunk. */
type Step = (reader: PartReader) => Word[];

function need<Value>(value: Value | null): Value {
  if (value === null) throw corrupted("a value is invalid");
  return value;
}

const oneString: Step = (reader) => [need(reader.string())];
const twoStrings: Step = (reader) => [need(reader.string()), need(reader.string())];

function scored(member: Buffer, score: number): Word[] {
  if (Number.isNaN(score)) throw corrupted("a score is invalid");
  return [formatDouble(score), member];
}

const packed =
  (decode: Decode): Step =>
  (reader) =>
    need(decode(need(reader.string())));

const packedPairs =
  (decode: Decode): Step =>
  (reader) => {
    const rows = packed(decode)(reader);
    return need(rows.length % 2 === 0 ? rows : null);
  };

function listNode(reader: PartReader): Word[] {
  const isPlain = reader.length() === 1;
  const bytes = need(reader.string());
  return isPlain ? [bytes] : need(decodeListpack(bytes));
}

/** Members and scores in the order that ZADD expects. */
const packedScores =
  (decode: Decode): Step =>
  (reader) => {
    const rows = packedPairs(decode)(reader);
    const isInvalid = (row: Word, n: number) => n % 2 === 1 && Number.isNaN(doubleOf(String(row)));
    if (rows.some(isInvalid)) throw corrupted("a score is invalid");
    return rows.flatMap((_, n) => (n % 2 === 0 ? [rows[n + 1], rows[n]] : []));
  };

/** The kind of each type. If `isCounted` is true, the value starts with the number of steps. */
const plans: Readonly<Record<number, readonly [Chunk["kind"], isCounted: boolean, Step]>> = {
  [rdbType.list]: ["list", true, oneString],
  [rdbType.listZiplist]: ["list", false, packed(decodeZiplist)],
  [rdbType.listZiplists]: ["list", true, packed(decodeZiplist)],
  [rdbType.listNodes]: ["list", true, listNode],
  [rdbType.set]: ["set", true, oneString],
  [rdbType.setIntset]: ["set", false, packed(decodeIntset)],
  [rdbType.setListpack]: ["set", false, packed(decodeListpack)],
  [rdbType.hash]: ["hash", true, twoStrings],
  [rdbType.hashZipmap]: ["hash", false, packedPairs(decodeZipmap)],
  [rdbType.hashZiplist]: ["hash", false, packedPairs(decodeZiplist)],
  [rdbType.hashListpack]: ["hash", false, packedPairs(decodeListpack)],
  [rdbType.zsetText]: ["zset", true, (r) => scored(need(r.string()), textScore(r))],
  [rdbType.zset]: ["zset", true, (r) => scored(need(r.string()), need(r.take(8)).readDoubleLE(0))],
  [rdbType.zsetZiplist]: ["zset", false, packedScores(decodeZiplist)],
  [rdbType.zsetListpack]: ["zset", false, packedScores(decodeListpack)],
};

/** Null for a string, a stream or a foreign type. */
export const collectionKind = ({ type, version }: Typed): Chunk["kind"] | null =>
  timedLayoutOf(type, version) === null ? (plans[type]?.[0] ?? null) : "hash";

export const isCollection = (typed: Typed): boolean => collectionKind(typed) !== null;

async function* timedPieces(input: RdbInput, layout: TimedLayout): AsyncGenerator<Chunk> {
  const { count, step } = await input.read((reader) => beginTimedHash(reader, layout));
  const read = (reader: PartReader): TimedHash => {
    const found: TimedHash = { type: "hash", values: [], expiries: [] };
    return need(step(reader, found) ? found : null);
  };
  if (count < 0) throw corrupted("a value is invalid");
  for (let left = count; left > 0;) {
    const steps = await input.readMany(Math.min(left, itemsMax / 2), itemBytesMax, read);
    left -= steps.length;
    const words = steps.flatMap(({ values }) => values);
    const times = steps.flatMap(({ expiries }) => expiries);
    for (let at = 0; at < words.length; at += itemsMax) {
      const expiries = times.slice(at / 2, (at + itemsMax) / 2);
      yield { kind: "hash", words: words.slice(at, at + itemsMax), expiries };
    }
  }
}

/** Reads the value at the input's position. See `isCollection`. @throws IMPORT_DATA_DAMAGED */
export async function* chunksOf(input: RdbInput, { type, version }: Typed): AsyncGenerator<Chunk> {
  const layout = timedLayoutOf(type, version);
  if (layout !== null) return yield* timedPieces(input, layout);
  const [kind, isCounted, step] = plans[type];
  for (let left = isCounted ? await input.read(countOf) : 1; left > 0;) {
    const steps = await input.readMany(Math.min(left, itemsMax / 2), itemBytesMax, step);
    left -= steps.length;
    const words = steps.flat();
    if (kind === "hash" && words.length % 2 !== 0) throw corrupted("a value is invalid");
    for (let at = 0; at < words.length; at += itemsMax)
      yield { kind, words: words.slice(at, at + itemsMax) };
  }
}
