/**
 * Encodes a large collection for an RDB file in chunks, so that it does not have to fit in memory.
 * Each chunk reopens the key, because its pages may have been evicted since the previous chunk.
 * @module
 */
import { blobParts } from "../../state/commands/rdb/blobs.ts";
import { rdbType } from "../../state/commands/rdb/payload.ts";
import { chunkCountOf, chunkOf, headerOf, seriesEnd } from "../../state/commands/rdb/series.ts";
import {
  encodeNode,
  encodeStreamEnd,
  filledNodes,
} from "../../state/commands/rdb/stream-dumping.ts";
import { encodeLength, encodeString } from "../../state/commands/rdb/strings.ts";
import { type Dialect, timedHashVersion, timedTable } from "../../state/commands/rdb/timed-hash.ts";
import { seriesAt } from "../../state/commands/timeseries/links.ts";
import { Series } from "../../state/commands/timeseries/series.ts";
import { readBody } from "../../state/commands/value-types/blobs.ts";
import { blobTypeOf } from "../../state/commands/value-types/table.ts";
import type { Database, ValueType } from "../../state/keyspace/api.ts";
import { openStream, type Stream } from "../../state/keyspace/streams/stream.ts";

/** Collections above this size count as large. It is also the approximate size of a chunk. */
export const chunkBytes = 1 << 20;
const chunkElementsMax = 4096;
/** The chunks of a time series that are encoded in one step. */
const seriesChunksMax = 64;

interface RdbValue {
  readonly type: number;
  /** The first RDB version that supports this type, or 0 if all do. */
  readonly version: number;
  readonly head: readonly Buffer[];
  /** Each of these must run inside an engine read. */
  readonly chunks: readonly (() => Buffer[])[];
}

interface LargeKey {
  readonly db: Database;
  readonly key: Buffer;
  /** The size of its elements. */
  readonly bytes: number;
}

type Add = (...parts: Buffer[]) => void;

/** A copy, because the page may be evicted. */
const text = (buffer: Buffer, start: number, end: number): Buffer =>
  encodeString(Buffer.from(buffer.subarray(start, end)));

function chunksOf(
  { bytes }: LargeKey,
  length: number,
  visit: (from: number, count: number, add: Add) => void,
): RdbValue["chunks"] {
  const step = Math.min(Math.ceil((length * chunkBytes) / bytes), chunkElementsMax);
  return Array.from({ length: Math.ceil(length / step) }, (_, nth) => () => {
    const parts: Buffer[] = [];
    visit(nth * step, step, (...more) => parts.push(...more));
    return parts;
  });
}

function largeHash(large: LargeKey, dialect: Dialect): RdbValue | null {
  const { db, key } = large;
  const { length, firstExpireAt } = db.hash(key);
  if (length === 0) return null;
  const timed = firstExpireAt === 0 ? null : timedTable(dialect, firstExpireAt, length);
  const chunks = chunksOf(large, length, (from, count, add) =>
    db.hash(key).visit(from, count, (names, start, end, values, valueStart, valueEnd, at = 0) => {
      const field = names.subarray(start, end);
      const value = values.subarray(valueStart, valueEnd);
      add(Buffer.concat(timed?.row(field, value, at) ?? [field, value].map(encodeString)));
    }),
  );
  if (timed === null)
    return { type: rdbType.hash, version: 0, head: [encodeLength(length)], chunks };
  return { type: timed.type, version: timedHashVersion[dialect], head: timed.head, chunks };
}

function largeStream({ db, key }: LargeKey): RdbValue {
  const open = () => openStream(db.stream(key)) as Stream;
  const nodes = filledNodes(open());
  const chunks = nodes.map((span) => () => encodeNode(db.budget, open(), span));
  chunks.push(() => encodeStreamEnd(open(), rdbType.stream));
  return { type: rdbType.stream, version: 0, head: [encodeLength(nodes.length)], chunks };
}

/** @returns null for another kind of blob. */
function largeSeries({ db, key }: LargeKey): RdbValue | null {
  const series = seriesAt(db, key);
  if (series === null) return null;
  const count = chunkCountOf(series);
  const chunks = Array.from({ length: Math.ceil(count / seriesChunksMax) }, (_, nth) => () => {
    const reopened = Series.require(db, key);
    const first = nth * seriesChunksMax;
    const length = Math.min(seriesChunksMax, count - first);
    return Array.from({ length }, (_, n) => chunkOf(reopened, first + n));
  });
  chunks.push(() => [seriesEnd]);
  return { type: rdbType.module, version: 0, head: [headerOf(series)], chunks };
}

/** The parts of the body are not compressed, because their lengths must come first. */
function largeBlob({ db, key }: LargeKey): RdbValue {
  const { kind, head } = db.blob(key);
  const chunks = blobParts(blobTypeOf(kind), head).flatMap((part) => {
    if (!("from" in part)) return [() => [part]];
    const { from, to } = part;
    const pieces = Array.from({ length: Math.ceil((to - from) / chunkBytes) }, (_, nth) => () => {
      const start = from + nth * chunkBytes;
      return [readBody(db.budget, db.blob(key), start, Math.min(to, start + chunkBytes))];
    });
    return [() => [encodeLength(to - from)], ...pieces];
  });
  return { type: rdbType.module, version: 0, head: [], chunks };
}

/** @returns null for a hash whose fields have all expired. */
export function largeValue(
  large: LargeKey,
  type: Exclude<ValueType, "string" | "json">,
  dialect: Dialect,
): RdbValue | null {
  if (type === "hash") return largeHash(large, dialect);
  if (type === "stream") return largeStream(large);
  if (type === "blob") return largeSeries(large) ?? largeBlob(large);
  const { db, key } = large;
  const { length } = type === "zset" ? db.sortedSet(key) : db[type](key);
  const chunks = chunksOf(large, length, (from, count, add) => {
    if (type !== "zset")
      db[type](key).visit(from, count, (buffer, start, end) => add(text(buffer, start, end)));
    else
      db.sortedSet(key).visit(from, count, (buffer, start, end, score) => {
        const bytes = Buffer.alloc(8);
        bytes.writeDoubleLE(score);
        add(text(buffer, start, end), bytes);
      });
  });
  return { type: rdbType[type], version: 0, head: [encodeLength(length)], chunks };
}
