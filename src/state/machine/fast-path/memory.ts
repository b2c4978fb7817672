/**
 * The memory that TypeScript shares with the fast path of the addon. `struct shared` in
 * native/src/fastpath/run.h has the same layout, and documents the fields. The addon refuses memory
 * of any other size.
 * @module
 */
import { databasesMax } from "../../keyspace/encoding-limits.ts";

/** Maximum number of commands in one call. */
export const commandsMax = 128;
export const keyBytesMax = 256;
const wordsMax = 17;
const dirtyIdsMax = 2048;
const awaitedBuckets = 16_384;
const outputBytes = 65_536;

/** Offsets in `request`. */
export const field = {
  at: 0,
  end: 1,
  countMax: 2,
  options: 3,
  database: 4,
  nowHigh: 5,
  nowLow: 6,
  indexHigh: 7,
  indexLow: 8,
  ordinal: 9,
  outputEnd: 10,
  hits: 11,
  misses: 12,
  changes: 13,
  dirtyCount: 14,
  dirtyBytes: 15,
  sharedBytes: 16,
  recordOverhead: 17,
  wholeMark: 18,
  tableSecret: 19,
  orderSecret: 22,
  lfuLogFactor: 25,
  lfuDecayMinutes: 26,
  lfuRandom: 27,
  hashEntries: 28,
  hashValue: 29,
  sortedSetEntries: 30,
  sortedSetValue: 31,
  intsetEntries: 32,
  setEntries: 33,
  setValue: 34,
  streamNodeBytes: 35,
  streamNodeEntries: 36,
  databaseCount: 37,
  keyspaces: 38,
} as const;

export const option = {
  resp3: 1,
  complete: 2,
  noTouch: 4,
  lfu: 8,
  events: 16,
  missEvents: 32,
  waiters: 64,
  elementsWatched: 128,
  reads: 256,
  allResident: 512,
  checkKeys: 1024,
  keepsPages: 2048,
} as const;

/** Offsets in a row of `results`. Its first two words are a double, which `integers` reads. */
export const result = {
  reply: 2,
  bulkStart: 3,
  bulkEnd: 4,
  kind: 5,
  effects: 6,
  database: 7,
  keyStart: 8,
  keyEnd: 9,
  words: 10,
} as const;

export const replyType = { ok: 0, nil: 1, integer: 2, bulk: 3 } as const;
export const effect = { changed: 1, created: 2, deleted: 4, expires: 8 } as const;

/** Offsets in a row of `scanned`. `bounds` has the start and end of the name and each argument. */
export const row = {
  kind: 0,
  route: 1,
  end: 2,
  count: 3,
  bounds: 4,
  words: 4 + 2 * wordsMax,
} as const;

export const route = { read: 0, either: 1, write: 2 } as const;

const resultsAt = field.keyspaces + databasesMax;
const scannedAt = resultsAt + commandsMax * result.words;
const dirtyIdsAt = scannedAt + commandsMax * row.words;
const awaitedAt = dirtyIdsAt + dirtyIdsMax;
const outputAt = awaitedAt + awaitedBuckets;

export class SharedMemory {
  readonly bytes = Buffer.from(new ArrayBuffer(4 * outputAt + outputBytes));
  private readonly words = new Int32Array(this.bytes.buffer);
  readonly request = this.words.subarray(0, resultsAt);
  readonly results = this.words.subarray(resultsAt, scannedAt);
  readonly integers = new Float64Array(this.bytes.buffer, 4 * resultsAt, this.results.length / 2);
  readonly scanned = this.words.subarray(scannedAt, dirtyIdsAt);
  readonly dirtyIds = this.words.subarray(dirtyIdsAt, awaitedAt);
  readonly awaited = this.words.subarray(awaitedAt, outputAt);
  readonly output = this.bytes.subarray(4 * outputAt);
}
