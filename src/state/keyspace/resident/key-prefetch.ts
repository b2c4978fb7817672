/**
 * Prefetches several keys that commands will read next: loads their entries into the CPU cache, and
 * lets the store prepare the keys that are not resident. Prefetching changes no result.
 * @module
 */
import { type KeyList, prefetchKeysMax } from "../api.ts";
import type { ResidentSet } from "./resident.ts";

/** Maximum key length for a cache prefetch. Hashing longer keys twice costs too much. */
const touchedKeyBytesMax = 64;

export class KeyPrefetch {
  private readonly resident: ResidentSet;
  /** Keyspace id of each database. The contents change with SWAPDB and FLUSHDB. */
  private readonly ids: Uint32Array;
  /** Copies of the keys that were passed to `keys`. */
  private readonly prefetched = {
    bytes: Buffer.alloc(prefetchKeysMax * touchedKeyBytesMax),
    starts: new Int32Array(prefetchKeysMax),
    ends: new Int32Array(prefetchKeysMax),
    databases: new Int32Array(prefetchKeysMax),
  };

  constructor(resident: ResidentSet, ids: Uint32Array) {
    this.resident = resident;
    this.ids = ids;
  }

  /** Loads the memory that lookups of these keys will read into the CPU cache. Changes nothing. */
  cachePrefetch(
    buffer: Buffer,
    starts: Int32Array,
    ends: Int32Array,
    databases: Int32Array,
    count: number,
  ): void {
    const { bulk } = this.resident;
    for (let n = 0; n < count; n++) {
      const keyspace = this.ids[databases[n]] ?? 0;
      const start = starts[n];
      const end = Math.min(ends[n], start + touchedKeyBytesMax);
      bulk.named.add(n, keyspace, start, end);
    }
    bulk.cachePrefetchKeys(buffer, count);
  }

  /** Like `cachePrefetch`, for the next keys of one command. */
  cachePrefetchList(database: number, keys: KeyList, from: number): void {
    const { starts, ends, databases } = this.prefetched;
    const count = Math.min(prefetchKeysMax, keys.count - from);
    for (let n = 0; n < count; n++) {
      starts[n] = keys.start(from + n);
      ends[n] = keys.end(from + n);
      databases[n] = database;
    }
    this.cachePrefetch(keys.buffer, starts, ends, databases, count);
  }

  /**
   * Calls `cachePrefetch`, then asks the store to prepare the keys that are not resident. Never
   * throws.
   */
  prefetch(
    buffer: Buffer,
    starts: Int32Array,
    ends: Int32Array,
    databases: Int32Array,
    count: number,
  ): void {
    const { resident } = this;
    try {
      this.cachePrefetch(buffer, starts, ends, databases, count);
      if (resident.holds === "all") return;
      let absent = 0;
      for (let n = 0; n < count; n++) {
        if (resident.entries.mayContain(resident.bulk.named.hash(n))) continue;
        if (absent++ === 0) resident.source.beginPrefetch();
        const keyspace = this.ids[databases[n]];
        resident.source.prefetch(keyspace, buffer, starts[n], ends[n]);
      }
      if (absent > 0) resident.source.endPrefetch();
    } catch {
      // Errors are ignored here, because they are reported when the key is read.
    }
  }

  /**
   * Like `prefetch`, for keys of one database that may be in different buffers. Stops at the first
   * key that is too long.
   */
  keys(database: number, keys: readonly Uint8Array[], from: number): void {
    const { prefetched } = this;
    const end = Math.min(keys.length, from + prefetchKeysMax);
    let at = 0;
    let count = 0;
    for (let n = from; n < end; n++) {
      const key = keys[n];
      if (key.length > touchedKeyBytesMax) break;
      prefetched.bytes.set(key, at);
      prefetched.starts[count] = at;
      at += key.length;
      prefetched.ends[count] = at;
      prefetched.databases[count++] = database;
    }
    if (count < 2) return;
    this.prefetch(
      prefetched.bytes,
      prefetched.starts,
      prefetched.ends,
      prefetched.databases,
      count,
    );
  }
}
