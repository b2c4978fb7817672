/**
 * The data interface of the commands. Keys and values are bytes. Every method is synchronous and
 * deterministic: a result depends on the applied log entries and on `nowMs`, never on which keys
 * are resident in memory. A key whose expiry is at or before `nowMs` is absent for every method.
 *
 * Returned views point into the resident set. They are valid only until the next call that changes
 * data.
 * @module
 */

import type { Features } from "../../base/feature-level.ts";
import type { Budget, ValueSize } from "./budget.ts";
import type {
  BlobView,
  EventClass,
  HashView,
  ListView,
  MemberVisitor,
  SetView,
  SortedSetView,
  StreamView,
  StringView,
} from "./collections.ts";
import type { EncodingLimits } from "./encoding-limits.ts";
import type { CommandExecution } from "./execution.ts";
import type { HashSecret } from "./pages/hash.ts";
import type { TextRows } from "./stored-rows.ts";

/**
 * The forms in which values are stored. Several of the types that clients see can be blobs.
 * `commands/value-types/table.ts` has their names.
 */
export type ValueType = "string" | "list" | "hash" | "set" | "zset" | "stream" | "json" | "blob";

/**
 * Log position of a key's last change: log index, and position in that entry. WATCH compares it.
 */
export interface Modified {
  readonly index: number;
  readonly ordinal: number;
}

export interface SetOptions {
  /**
   * Absolute expiry in ms since 1970, or 0 for none. By default there is none, unless `keepTtl`
   * preserves the old one.
   */
  readonly expireAt?: number;
  readonly keepTtl?: boolean;
  /** The value is derived from the old one, as with INCR, so it is not reported as overwritten. */
  readonly isUpdate?: boolean;
  /** OBJECT ENCODING reports raw, regardless of the value. */
  readonly isRaw?: boolean;
}

/** Reply methods that GET needs. */
export interface BulkReply {
  nil(): void;
  bulkFrom(buffer: Buffer, start: number, end: number): void;
  bulkOf(pieces: readonly Buffer[]): void;
}

/**
 * A key's access statistics on this node. Only one of the numbers is known, depending on
 * `maxmemory-policy`.
 */
export interface Accesses {
  /** Whole seconds since the last access (OBJECT IDLETIME), or null under an LFU policy. */
  readonly idleSeconds: number | null;
  /** Logarithmic counter from 0 to 255 (OBJECT FREQ), or null if accesses are not counted. */
  readonly frequency: number | null;
}

/** The access statistics of a new key, as created by COPY. */
export const accessesOfNew: Accesses = { idleSeconds: 0, frequency: 5 };

/** What the time series of a database may have. See marks.ts. */
export type Mark = "labels" | "links";

/** Maximum number of keys that `Database.prefetch` prepares in one call. */
export const prefetchKeysMax = 16;

/** A view of one database at a point in time. It must not be held across an await. */
export interface Database extends Features {
  readonly number: number;
  /**
   * Milliseconds since 1970. Writes see the entry's time, and reads see the later of the applied
   * time and the local clock.
   */
  readonly nowMs: number;
  /** The budget of the current request. Lookups, visits and changes charge it. */
  readonly budget: Budget;
  /** Used for hash tables whose elements are chosen by clients. */
  readonly secret: HashSecret;

  /**
   * Declares the value that will replace the value of `key`. Call before the first change.
   * @throws OverBudget if the request cannot afford it.
   */
  reserve(key: Uint8Array, size: ValueSize): void;

  /**
   * Indicates that the next calls will read keys[from], keys[from + 1] and so on, up to
   * `prefetchKeysMax` keys. The call is a hint: it prepares several lookups together and changes no
   * result.
   */
  prefetch(keys: readonly Uint8Array[], from: number): void;

  exists(key: Uint8Array): boolean;
  typeOf(key: Uint8Array): ValueType | null;
  /** Removes the key. @returns whether it existed. */
  delete(key: Uint8Array): boolean;
  /** Returns 0 if the key has no expiry, and -1 if it does not exist. */
  expireAt(key: Uint8Array): number;
  /**
   * Sets the expiry, or removes it if the time is 0. A time at or before nowMs deletes the key.
   * Returns false if there is no such key.
   * @throws OverBudget, as do `rename` and `copy`. They rewrite a whole record, so they must come
   *   before the reply and before other changes.
   */
  setExpireAt(key: Uint8Array, expireAt: number): boolean;
  /**
   * Moves the value and expiry to `to`, replacing any existing value. @returns false if `from` does
   * not exist.
   */
  rename(from: Uint8Array, to: Uint8Array): boolean;
  /**
   * Copies the value, expiry and access statistics to `to` in `target`. @returns false if `from`
   * does not exist.
   */
  copy(from: Uint8Array, target: Database, to: Uint8Array): boolean;
  modified(key: Uint8Array): Modified | null;

  /**
   * Returns a view or a copy of a string's bytes, or null. The caller charges for the bytes that it
   * uses.
   * @param bytesMax - The longest string that the caller needs. A longer string may be truncated,
   *   but always remains longer than this.
   * @throws CommandError WRONGTYPE for other types.
   */
  getString(key: Uint8Array, bytesMax?: number): Buffer | null;
  /** Length of a string, or -1. @throws CommandError WRONGTYPE for other types. */
  stringLength(key: Uint8Array): number;
  /**
   * Implements GET by writing the string at key buffer[start, end), or nil. While memory is full, a
   * value becomes resident only when it is read again soon.
   * @throws CommandError WRONGTYPE for other types.
   */
  replyWithString(reply: BulkReply, buffer: Buffer, start: number, end: number): void;
  /**
   * Implements MGET with one lookup per key. It may throw after writing a part of the reply.
   * @returns false, without writing anything, if some records are not in memory.
   */
  replyWithStrings?(reply: BulkReply & { array(count: number): void }, keys: KeyList): boolean;
  /** Implements SET without options. The key and the value are ranges of `buffer`. */
  setPlain(buffer: Buffer, key: number, keyEnd: number, value: number, valueEnd: number): void;
  /** Replaces the existing value, whatever its type. The new value is copied. */
  setString(key: Uint8Array, value: Uint8Array, options?: SetOptions): void;

  /**
   * Returns a view or a copy of a JSON document's canonical text, or null. The caller charges for
   * the bytes that it uses.
   * @throws CommandError for other types; OverBudget.
   */
  getJson(key: Uint8Array): Buffer | null;
  /**
   * Stores a document, and keeps the key's expiry. The key must not have another type.
   * @param text - Canonical text (see state/json/canonical.ts). It must not be a view of the key.
   */
  setJson(key: Uint8Array, text: Buffer): void;

  /**
   * Views of strings and collections. See src/state/keyspace/collections.ts.
   * @throws CommandError WRONGTYPE for a key of another type.
   */
  string(key: Uint8Array): StringView;
  hash(key: Uint8Array): HashView;
  set(key: Uint8Array): SetView;
  list(key: Uint8Array): ListView;
  sortedSet(key: Uint8Array): SortedSetView;
  stream(key: Uint8Array): StreamView;
  blob(key: Uint8Array): BlobView;

  /**
   * Reports a keyspace event, such as "hset". Commands call this where Redis does, in the same
   * order. It changes no data.
   * @param fields - The fields of a hash that the event concerns. Needed only if `wantsFields`.
   */
  notify(type: EventClass, event: string, key: Uint8Array, fields?: readonly Uint8Array[]): void;
  /** Node-local, so it must not affect anything except the `fields` of `notify`. */
  readonly wantsFields: boolean;

  /**
   * Signals that clients blocked on this key may now be served. Not needed for a new key, which
   * always wakes them.
   */
  wake(key: Uint8Array): void;
  /** Signals that the labels of a series have changed, or that it has links. See marks.ts. */
  mark(mark: Mark, key: Uint8Array): void;
  /**
   * Makes a change that only shows that a client is waiting or polling, so that the backup need not
   * hurry to upload it.
   */
  incidentally(change: () => unknown): void;

  /** The encoding as Redis's OBJECT ENCODING reports it (int, embstr, raw …), or null. */
  encoding(key: Uint8Array): string | null;
  /** Returns this node's access statistics for a key. The call does not count as an access. */
  accesses(key: Uint8Array): Accesses | null;
  /**
   * Replaces the access statistic that the node keeps. Has no effect on a key that is not resident.
   */
  setAccesses(key: Uint8Array, known: Partial<Accesses>): void;
  /**
   * The memory used by a resident entry, including overhead (MEMORY USAGE), or -1 if the key is
   * absent.
   */
  memoryBytes(key: Uint8Array): number;
}

/** One page of SCAN results. */
export interface ScanPage {
  /** 0n if the iteration is complete. Otherwise it is below 2^32, so that Lua can represent it. */
  readonly cursor: bigint;
  readonly keys: Buffer[];
}

/** Covers all keys, whether resident or not. It is node-local, so only reads may use it. */
export interface KeyCatalog {
  /** DBSIZE. */
  count(database: number): number;
  /**
   * The key count, excluding expired keys that have not been deleted yet. May scan the whole index.
   */
  unexpired(database: number): number;
  /** Number of keys with an expiry, including expired keys that have not been deleted yet. */
  expiring(database: number): number;
  /**
   * Visits at least `count` slots, or fewer at the end. Expired keys are skipped, and so are
   * corrupted records unless `isStrict` is set.
   * @param keeps - The caller reads the keys next, so short records stay in the cache.
   */
  scan(
    database: number,
    cursor: bigint,
    count: number,
    isStrict?: boolean,
    keeps?: boolean,
  ): ScanPage;
  /**
   * Like `scan`, for a client. After a corrupted record, the cursors exceed 2^32.
   * @throws CommandError in place of the last page, if an earlier one has skipped such a record.
   */
  checkedScan?(database: number, cursor: bigint, count: number): ScanPage;
  /**
   * The next `count` keys, and those with the same cursor as the last one, however many slots lie
   * between them. All replicas return the same page. @throws STORE_RECORD_DAMAGED.
   * @param bytesMax - The page also ends once its names have this size.
   */
  step(database: number, cursor: bigint, count: number, bytesMax?: number): ScanPage;
  /**
   * Visits the names of all unexpired keys, in a node-specific order.
   * @returns false, without visiting any key, if some keys are only on disk.
   */
  eachInMemory?(database: number, visit: MemberVisitor): boolean;
  /** RANDOMKEY. */
  random(database: number): Buffer | null;
}

/** All databases of a group. */
export interface Keyspace extends Features {
  readonly databaseCount: number;
  /**
   * Call before each command.
   * @param isRead - The lookups of a read count as hits and misses.
   * @param touches - Whether lookups count as accesses, which is the default.
   */
  beginCommand(isRead: boolean, touches?: boolean): void;
  readonly execution: CommandExecution;
  readonly directory: KeyCatalog;
  /** Thresholds of the compact encodings. Only a write may change them. */
  readonly limits: EncodingLimits;
  readonly users: TextRows;
  /** The hash slots of this group. See `commands/server/slot-rows.ts`. */
  readonly slots: TextRows;
  /** The progress of erasures, and their certificates. */
  readonly erasures: TextRows;
  /** The definitions of the search indexes. See `search/schema/catalog.ts`. */
  readonly indexes: TextRows;
  /**
   * Returns the number of the database that currently has this keyspace id, or -1 if FLUSHDB has
   * replaced it.
   */
  numberOf(keyspaceId: number): number;
  /**
   * Resets the WATCH filter, whose buckets reveal bits of the names of deleted keys. A transaction
   * that is skipped as a result is proposed again.
   */
  forgetDeletions(): void;
  /** The timeline of the group's backup. See `commands/server/backup-rows.ts`. */
  readonly backup: TextRows;
  /**
   * A pseudorandom integer in [0, bound). In a write, every replica gets the same sequence, which
   * cannot be predicted without the keys.
   */
  random(bound: number): number;
  database(number: number): Database;
  /** Replicated data that clients cannot access directly, such as scripts. */
  readonly internal: Database;
  readonly budget: Budget;
  /**
   * Empties `count` databases (default 1), each in constant time. Database 0 also loses its
   * indexes.
   * @throws CommandError, before any change, if too few keyspace ids are left.
   */
  flush(first: number, count?: number): void;
  /** SWAPDB, O(1). */
  swap(one: number, other: number): void;
}

/** Key n is `buffer[start(n), end(n))`. */
export interface KeyList {
  readonly buffer: Buffer;
  readonly count: number;
  start(n: number): number;
  end(n: number): number;
}
