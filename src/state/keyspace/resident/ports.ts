/**
 * Interfaces that the resident set needs: a source of records that are not resident, and an
 * observer that encodes frozen entries before they change.
 * @module
 */
export type { EntriesNative } from "../../../platform/native/native.ts";

export const expirySecondsMax = 0xffff_ffff;

/** A root record from the store. Its buffers are views that are valid until the next load. */
export interface LoadedRoot {
  readonly type: number;
  readonly raw: boolean;
  readonly timed?: boolean;
  /** The access.ts field as stored, or 0 if unknown. */
  readonly access?: number;
  readonly expireAt: number;
  readonly index: number;
  readonly ordinal: number;
  readonly buffer: Buffer;
  readonly valueStart: number;
  readonly valueEnd: number;
  /** Physical key: 16 bytes at the beginning. */
  readonly physical: Buffer;
}

export interface RecordSource {
  /**
   * The root of the key buffer[start, end) in a keyspace id; null if the store has none.
   * @throws StrongroomError if the record exists and cannot be opened.
   */
  load(keyspace: number, buffer: Buffer, start: number, end: number): LoadedRoot | null;
  /**
   * Expiry of the root that `load` would return, from the index and without opening the record:
   * seconds since 1970, rounded up. `expirySecondsMax` means then or later, 0 never, -1 no such
   * root. Never throws.
   */
  expiryOf(keyspace: number, buffer: Buffer, start: number, end: number): number;
  /**
   * Starts a batch of roots that will be loaded soon, so that the source can prepare them together.
   * These three calls are hints: they change no result and never throw.
   */
  beginPrefetch(): void;
  /** Adds one root to the batch. */
  prefetch(keyspace: number, buffer: Buffer, start: number, end: number): void;
  /** Ends the batch. */
  endPrefetch(): void;
}

/** Is notified of keys on which clients may be blocked. A key is `buffer[start, end)`. */
export interface KeyObserver {
  /** Whether `changed` also receives deleted keys, and those that become strings. */
  readonly wantsRemovals: boolean;
  /** Called for each new collection, which has no elements yet, and for new stream entries. */
  changed(keyspace: number, buffer: Buffer, start: number, end: number): void;
}

/** Is notified of every change to a key, including its expiry, for client-side caching. */
export interface ChangeObserver {
  /** Pages of collections are reported, too: their keyspace has `pageBit`. */
  changed(keyspace: number, buffer: Buffer, start: number, end: number): void;
  /** FLUSHDB or SWAPDB may have changed all keys. */
  allChanged(): void;
}

export interface FrozenEntryObserver {
  /** Encodes entry `id`, which belongs to the frozen set and is about to change. */
  beforeChange(id: number): void;
}

/** A loaded record with its name in `buffer[keyStart, valueStart)`. */
export interface NamedRoot extends LoadedRoot {
  readonly keyspace: number;
  readonly keyStart: number;
}
