/**
 * Encodes the records of one run from frozen entries, in bulk by the addon or one by one. Both
 * write the same bytes. A frozen record is encoded before a command changes it.
 * @module
 */

import { type PhysicalKeys, prefetchKeysMax } from "../../crypto/physical-keys.ts";
import { collectionRecord, keyRecord, pageRecord } from "../../formats/codec/record.ts";
import { rootHeaderBytes, writeRootHeader } from "../../formats/codec/root.ts";
import type { EncodeRecords } from "../../platform/native/native.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import { internalKeyspace } from "../../state/keyspace/internal-database.ts";
import {
  type EntryTable,
  flag,
  keyspaceOf,
  pageBit,
} from "../../state/keyspace/resident/entries.ts";
import { hasPages } from "../../state/keyspace/resident/resident.ts";
import type { RunBuilder, Store } from "../../storage/store/store.ts";

/**
 * Number of records and bytes encoded between yields to the event loop. This takes less than a
 * millisecond.
 */
const sliceRecords = 512;
const sliceBytes = 1 << 20;
/** String values of at least this size may be compressed before they are sealed. */
const compressBytesMin = 4096;
/** Positions in the `order` argument of the addon's encoder. */
const orderFrom = 0;
const orderEnd = 1;
const orderAt = 2;
const orderAtMax = 3;

interface EncoderDeps {
  readonly databases: Databases;
  readonly store: Store;
  readonly keys: PhysicalKeys;
  /** Called for a record on disk whose collection the run replaces. */
  readonly replaced: (physical: Buffer, at: number) => void;
}

export class Encoder {
  private readonly deps: EncoderDeps;
  private readonly run: RunBuilder;
  private readonly commitTs: bigint;
  /** Keyspace ids at the time of the freeze. */
  private readonly live: Set<number>;
  private readonly many: EncodeRecords | null;
  private readonly ids = new Uint32Array(sliceRecords);
  private readonly order: Uint32Array;

  /** @param many - The addon's encoder, or null to encode records one at a time. */
  constructor(
    deps: EncoderDeps,
    run: RunBuilder,
    commitTs: bigint,
    many: EncodeRecords | null = deps.keys.encodeMany,
  ) {
    this.deps = deps;
    this.run = run;
    this.commitTs = commitTs;
    this.many = many;
    const ids = [...deps.databases.ids];
    // The addon leaves the records of the internal database to `beforeChange`.
    this.live = new Set([...ids, internalKeyspace]);
    const high = Number(commitTs >> 32n);
    const low = Number(commitTs & 0xffff_ffffn);
    const head = [0, 0, 0, 0, deps.keys.group, high, low, compressBytesMin];
    this.order = Uint32Array.from([...head, ...ids]);
  }

  /**
   * Encodes a slice of `frozen` that starts at `from`.
   * @returns the end of the slice.
   */
  slice(frozen: Int32Array, from: number): number {
    const end = Math.min(from + sliceRecords, frozen.length);
    if (this.deps.store.hasCollections) this.findReplaced(frozen, from, end);
    const { many } = this;
    return many === null ? this.each(frozen, from, end) : this.bulk(frozen, from, end, many);
  }

  private each(frozen: Int32Array, from: number, end: number): number {
    const full = this.run.bytes + sliceBytes;
    for (let at = from; at < end; at++) {
      if (this.run.bytes >= full) return at;
      if ((at - from) % prefetchKeysMax === 0) this.prefetchPhysicalKeys(frozen, at);
      this.beforeChange(frozen[at]);
    }
    return end;
  }

  private bulk(frozen: Int32Array, from: number, end: number, many: EncodeRecords): number {
    const { ids, order, run } = this;
    const { entries } = this.deps.databases.resident;
    const full = run.bytes + sliceBytes;
    for (let at = from; at < end; at++) ids[at - from] = frozen[at];
    order[orderFrom] = 0;
    order[orderEnd] = end - from;
    for (let at = from; ;) {
      order[orderAt] = run.bytes;
      order[orderAtMax] = Math.max(0, Math.min(full, run.room));
      const frames = many(entries.lines, entries.arena.pieces, ids, run.buffer, order);
      run.written(order[orderAt], frames);
      at = from + order[orderFrom];
      // Encodes the record at which the addon stopped, and the deleted records after it, at which
      // the addon would also stop.
      do {
        if (at === end || run.bytes >= full) return at;
        this.beforeChange(frozen[at++]);
      } while (at < end && (entries.flags(frozen[at]) & flag.deleted) !== 0);
      order[orderFrom] = at - from;
    }
  }

  /**
   * Finds collections that new values replace. SET does not look at the old value, so no other code
   * knows that their pages must be deleted.
   */
  private findReplaced(frozen: Int32Array, from: number, end: number): void {
    for (let at = from; at < end; at++) {
      if ((at - from) % prefetchKeysMax === 0) this.prefetchPhysicalKeys(frozen, at);
      this.checkReplaced(frozen[at]);
    }
  }

  private checkReplaced(id: number): void {
    const { databases, keys, store } = this.deps;
    const { entries } = databases.resident;
    const flags = entries.flags(id);
    const keyspace = entries.keyspace(id);
    const wanted = flag.frozen | flag.unseen;
    if ((flags & wanted) !== wanted || keyspace >= pageBit) return;
    const at = entries.physicalAt(id);
    const buffer = entries.buffer(id);
    const keyAt = entries.keyAt(id);
    if ((flags & flag.physical) === 0)
      keys.root(keyspace, buffer, keyAt, keyAt + entries.keyLength(id), buffer, at);
    entries.setFlags(id, (flags | flag.physical) & ~flag.unseen);
    if (store.isCollection(buffer, at)) this.deps.replaced(buffer, at);
  }

  /** Computes the physical keys of the next records in one batch. */
  private prefetchPhysicalKeys(frozen: Int32Array, from: number): void {
    const { databases, keys } = this.deps;
    const { entries } = databases.resident;
    keys.beginPrefetch();
    const end = Math.min(from + prefetchKeysMax, frozen.length);
    let found = 0;
    for (let at = from; at < end; at++) {
      const id = frozen[at];
      if ((entries.flags(id) & (flag.frozen | flag.physical)) !== flag.frozen) continue;
      const keyAt = entries.keyAt(id);
      const keyEnd = keyAt + entries.keyLength(id);
      if (keys.prefetch(entries.keyspace(id), entries.buffer(id), keyAt, keyEnd)) found++;
    }
    if (found > 0) keys.prefetched();
  }

  /** Encodes the record if it is still frozen. */
  beforeChange(id: number): void {
    const { databases, keys, store } = this.deps;
    const { run, commitTs } = this;
    const { resident } = databases;
    const { entries } = resident;
    const flags = entries.flags(id);
    if ((flags & flag.frozen) === 0) return;
    if (store.hasCollections) this.checkReplaced(id);
    resident.markEncoded(id);
    const owner = entries.keyspace(id);
    const keyspace = keyspaceOf(owner);
    if (!this.live.has(keyspace)) return;
    const at = entries.physicalAt(id);
    const buffer = entries.buffer(id);
    const keyAt = entries.keyAt(id);
    const keyLength = entries.keyLength(id);
    if ((entries.flags(id) & flag.physical) === 0) {
      keys.root(owner, buffer, keyAt, keyAt + keyLength, buffer, at);
      entries.setFlags(id, entries.flags(id) | flag.physical);
    }
    if ((flags & flag.deleted) !== 0) {
      // A tombstone is needed only if the store holds a copy that could reappear.
      const role = owner >= pageBit ? pageRecord : keyRecord;
      if (store.onDisk(buffer, at)) run.tombstone(buffer, at, role, keyspace, commitTs);
      else if (role === keyRecord) store.markPending(buffer, at, keyspace, false);
      return;
    }
    const copied = keyLength + entries.valueLength(id);
    const expireAt = entries.expireAt(id);
    const length = rootHeaderBytes + copied;
    const long = copied - keyLength >= compressBytesMin;
    const to = run.put(buffer, at, roleOf(entries, id), keyspace, expireAt, commitTs, length, long);
    const body = run.buffer;
    writeRootHeader(body, to, {
      type: flags & flag.type,
      raw: (flags & flag.raw) !== 0,
      timed: (flags & flag.timed) !== 0,
      index: entries.index(id),
      ordinal: entries.ordinal(id),
      keyLength,
    });
    buffer.copy(body, to + rootHeaderBytes, keyAt, keyAt + copied);
  }
}

function roleOf(entries: EntryTable, id: number): number {
  if (entries.keyspace(id) >= pageBit) return pageRecord;
  return hasPages(entries, id) ? collectionRecord : keyRecord;
}
