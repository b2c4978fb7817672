/**
 * Loads records from the store into the resident set: compute the physical key, look it up in the
 * index, read and open the record, and compare the name. Synchronous, because commands are.
 * Allocates only views.
 * @module
 */
import type { Alarm } from "../../base/alarm.ts";
import { sameBytes } from "../../base/bytes.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { PhysicalKeys } from "../../crypto/physical-keys.ts";
import { type RootHeader, readRootHeader, rootHeaderBytes } from "../../formats/codec/root.ts";
import { keyspaceOf, physicalBytes } from "../../state/keyspace/resident/entries.ts";
import type { LoadedRoot, NamedRoot, RecordSource } from "../../state/keyspace/resident/ports.ts";
import type { OpenedRecord, Store } from "../../storage/store/store.ts";

export interface LoadedName extends NamedRoot {
  readonly access: number;
  /** The time of the flush that wrote the record, in ms since 1970. */
  readonly writtenMs: number;
}

/** Maximum number of corrupted records that are reported individually. */
const corruptedMax = 10_000;

class Root implements LoadedName, RootHeader {
  type = 0;
  raw = false;
  timed = false;
  expireAt = 0;
  index = 0;
  ordinal = 0;
  keyLength = 0;
  buffer: Buffer = Buffer.alloc(0);
  keyspace = 0;
  keyStart = 0;
  access = 0;
  commitTs = 0n;
  valueStart = 0;
  valueEnd = 0;
  readonly physical: Buffer = Buffer.alloc(16);

  get writtenMs(): number {
    return Number(this.commitTs >> 16n);
  }
}

export class RecordLoader implements RecordSource {
  private readonly store: Store;
  private readonly keys: PhysicalKeys;
  private readonly root = new Root();
  /** Number of keys in the current prefetch. */
  private count = 0;

  /**
   * Returns a key's access field after it was loaded by name, or 0 if eviction does not need it.
   */
  accessed: ((field: number) => number) | null = null;
  private readonly alarm: Alarm;
  /** Physical keys of corrupted records that were reported. */
  private readonly corrupted = new Set<string>();

  constructor(store: Store, keys: PhysicalKeys, alarm: Alarm) {
    this.alarm = alarm;
    this.store = store;
    this.keys = keys;
  }

  load(keyspace: number, buffer: Buffer, start: number, end: number): LoadedRoot | null {
    const { root } = this;
    this.keys.root(keyspace, buffer, start, end, root.physical, 0);
    const record = this.get(root.physical, 0);
    if (record === null) return null;
    this.parse(record);
    const { keyStart, keyLength } = root;
    const same =
      keyLength === end - start && sameBytes(root.buffer, keyStart, buffer, start, keyLength);
    if (!same || record.keyspace !== keyspaceOf(keyspace))
      throw new StrongroomError("STORE_KEY_COLLISION", "two names share a physical key");
    const access = this.accessed?.(root.access) ?? 0;
    if (access !== 0) this.store.setAccess(root.physical, 0, access);
    return root;
  }

  expiryOf(keyspace: number, buffer: Buffer, start: number, end: number): number {
    const { physical } = this.root;
    this.keys.root(keyspace, buffer, start, end, physical, 0);
    return this.store.expiryOf(physical, 0);
  }

  /** Calls `Store.want` for a key. @returns true if its record is a collection with pages. */
  want(keyspace: number, key: Buffer): boolean {
    const { physical } = this.root;
    this.keys.root(keyspace, key, 0, key.length, physical, 0);
    this.store.want(physical, 0);
    return this.store.isCollection(physical, 0);
  }

  beginPrefetch(): void {
    this.keys.beginPrefetch();
    this.count = 0;
  }

  prefetch(keyspace: number, buffer: Buffer, start: number, end: number): void {
    if (this.keys.prefetch(keyspace, buffer, start, end)) this.count++;
  }

  endPrefetch(): void {
    if (this.count > 0) this.store.prefetch(this.keys.prefetched(), this.count);
  }

  /** Loads the record under a physical key. Its name is `buffer[keyStart, valueStart)`. */
  loadPhysical(physical: Uint8Array, at: number): LoadedName | null {
    const record = this.get(physical, at);
    if (record === null) return null;
    this.parse(record);
    for (let n = 0; n < physicalBytes; n++) this.root.physical[n] = physical[at + n];
    return this.root;
  }

  /** Number of corrupted records that were found, up to `corruptedMax`. */
  get corruptedRecords(): number {
    return this.corrupted.size;
  }

  /** Reports each corrupted record once. */
  private get(physical: Uint8Array, at: number): OpenedRecord | null {
    try {
      return this.store.get(physical, at);
    } catch (error) {
      const { corrupted } = this;
      const { size } = corrupted;
      if (isStrongroomError(error, "STORE_RECORD_DAMAGED") && size < corruptedMax)
        corrupted.add(Buffer.from(physical.subarray(at, at + 16)).toString("latin1"));
      if (corrupted.size > size) this.alarm("record-damaged", error as Error);
      throw error;
    }
  }

  private parse(record: OpenedRecord): void {
    const { root } = this;
    readRootHeader(record.body, record.bodyStart, record.bodyEnd, root);
    root.buffer = record.body;
    root.keyspace = record.keyspace;
    root.expireAt = record.expireAt;
    root.commitTs = record.commitTs;
    root.access = this.store.lastAccess;
    root.keyStart = record.bodyStart + rootHeaderBytes;
    root.valueStart = root.keyStart + root.keyLength;
    root.valueEnd = record.bodyEnd;
  }
}
