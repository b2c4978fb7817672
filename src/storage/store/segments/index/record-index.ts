/**
 * The record index: the on-disk location of the newest record of every physical key. It also counts
 * older copies that are still on disk, because a tombstone must outlive them, and the live roots of
 * every keyspace. Each change reports the record that became dead; the caller updates the segments'
 * statistics.
 * @module
 */

import { assert } from "../../../../base/assert.ts";
import {
  collectionRecord,
  indexedRecordBytes,
  kindTombstone,
  pageRecord,
} from "../../../../formats/codec/record.ts";
import { nativeCachePrefetchSlots } from "../../../../platform/native/slots.ts";
import { KeyspaceCounts } from "./keyspace-counts.ts";
import { LoadedSequences } from "./loaded-sequences.ts";
import {
  Shards,
  shardBits,
  slotCollection,
  slotPending,
  slotPendingDelete,
  slotPlaced,
  slotRoot,
  slotTombstone,
  slotUsed,
  slotWords,
  wordAccess,
  wordExpiry,
  wordFlags,
  wordKeyspace,
  wordLength,
  wordOffset,
  wordSegment,
} from "./shard.ts";

const copiesShift = 8;
/** A bit in the results of `IndexRecords`: the record is a collection with pages. */
const placedCollection = 32;
/** Two further bits: whether the previous record was a put, and whether the new one is. */
const putBefore = 64;
const putAfter = 128;
/**
 * A count that reaches this maximum is never decremented, so its tombstone is kept until the next
 * restart.
 */
const copiesMax = 0xff_ffff;
const expirySecondsMax = 0xffff_ffff;

/**
 * Converts milliseconds to seconds, rounded up so that a slot never expires early. 0 means no
 * expiry.
 */
export function expirySeconds(expireAt: number): number {
  return expireAt === 0 ? 0 : Math.min(Math.ceil(expireAt / 1000), expirySecondsMax);
}

/** Returns the slot flags for the kind and the role of a record. */
export function flagsOf(kind: number, role: number): number {
  const root = role === pageRecord ? 0 : slotRoot;
  if (kind === kindTombstone) return root | slotTombstone;
  return root | (role === collectionRecord ? slotCollection : 0);
}

/** Returns true if the slot flags describe an existing root. */
export function isLiveRoot(flags: number): boolean {
  if ((flags & slotRoot) === 0) return false;
  if ((flags & slotPending) !== 0) return true;
  return (flags & (slotPlaced | slotTombstone | slotPendingDelete)) === slotPlaced;
}

/** The bytes that a record counts for: its body, and its share of the index. */
const sizeOf = (length: number): number => length + indexedRecordBytes;

interface RecordLocation {
  segment: number;
  offset: number;
  /** Bytes of the frame's body. */
  length: number;
}

export class RecordIndex {
  readonly shards = new Shards();
  readonly keyspaceCounts = new KeyspaceCounts();
  /** Number of slots with an expiry. If it is 0, the expiry sweep is skipped. */
  expiring = 0;
  /** True if a collection with pages has been indexed since the index was created. */
  hasCollections = false;
  /** The slot found by the last `find`, `place` or `mark`. */
  words: Uint32Array;
  at = 0;
  shard = 0;
  /** The record that the last change made dead; segment 0 if none. */
  readonly dead: RecordLocation = { segment: 0, offset: 0, length: 0 };
  /** Null once the index has been loaded. */
  private loading: LoadedSequences | null;
  private w0 = 0;
  private w1 = 0;
  private w2 = 0;
  private w3 = 0;

  /** @param loading - Keep sequences until `finishLoading`, so that the highest one wins. */
  constructor(loading: boolean) {
    this.loading = loading ? new LoadedSequences() : null;
    this.words = this.shards.words[0];
  }

  private take(key: Uint8Array, at: number): void {
    this.w0 = word(key, at);
    this.w1 = word(key, at + 4);
    this.w2 = word(key, at + 8);
    this.w3 = word(key, at + 12);
    this.shard = this.w0 >>> (32 - shardBits);
  }

  /**
   * Prefetches the slots of `count` keys, one every `stride` bytes, into the CPU cache if the addon
   * is available, so that the cache misses of their lookups overlap.
   */
  cachePrefetch(keys: Uint8Array, at: number, stride: number, count: number): void {
    const { words, capacity, generation } = this.shards;
    nativeCachePrefetchSlots?.(words, capacity, generation, keys, at, stride, count);
  }

  private locate(): boolean {
    const at = this.shards.seek(this.shard, this.w0, this.w1, this.w2, this.w3);
    const words = this.shards.words[this.shard];
    this.words = words;
    this.at = at;
    return (
      at < words.length &&
      (words[at + wordFlags] & slotUsed) !== 0 &&
      words[at + 3] === this.w3 &&
      words[at + 2] === this.w2 &&
      words[at + 1] === this.w1 &&
      words[at] === this.w0
    );
  }

  private create(keyspace: number): void {
    this.at = this.shards.insert(this.shard, this.at, this.w0, this.w1, this.w2, this.w3);
    this.words = this.shards.words[this.shard];
    this.words[this.at + wordKeyspace] = keyspace;
  }

  /** Returns true if the key has a slot. The getters then read that slot. */
  find(key: Uint8Array, at: number): boolean {
    this.take(key, at);
    return this.locate();
  }

  get flags(): number {
    return this.words[this.at + wordFlags] & 0xff;
  }
  get copies(): number {
    return this.words[this.at + wordFlags] >>> copiesShift;
  }
  get segment(): number {
    return this.words[this.at + wordSegment];
  }
  get offset(): number {
    return this.words[this.at + wordOffset];
  }
  get length(): number {
    return this.words[this.at + wordLength];
  }
  /** Expiry of the newest record on disk in Unix seconds, rounded up, or 0 if it has none. */
  get expiry(): number {
    return this.words[this.at + wordExpiry];
  }
  /** See `Store.setAccess`. */
  get access(): number {
    return this.words[this.at + wordAccess];
  }
  set access(field: number) {
    this.words[this.at + wordAccess] = field;
  }
  /** The `sizeOf` the newest record on disk if it is a put, otherwise 0. */
  get putLength(): number {
    return (this.flags & (slotPlaced | slotTombstone)) === slotPlaced ? sizeOf(this.length) : 0;
  }
  get keyspace(): number {
    return this.words[this.at + wordKeyspace];
  }

  /** Returns true if the slot holds a tombstone without older copies. It already counts as dead. */
  private shadowsNothing(): boolean {
    const flags = this.words[this.at + wordFlags];
    return (flags & slotTombstone) !== 0 && flags >>> copiesShift === 0;
  }

  private setFlags(flags: number, copies: number): void {
    const at = this.at + wordFlags;
    const before = isLiveRoot(this.words[at]);
    this.words[at] = (flags | (copies << copiesShift)) >>> 0;
    const after = isLiveRoot(flags);
    if (before !== after) this.keyspaceCounts.of(this.keyspace).live += after ? 1 : -1;
  }

  private setExpiry(seconds: number): void {
    const at = this.at + wordExpiry;
    const change = Number(seconds !== 0) - Number(this.words[at] !== 0);
    if (change !== 0) {
      this.expiring += change;
      this.keyspaceCounts.of(this.keyspace).expiring += change;
    }
    this.words[at] = seconds;
  }

  private died(segment: number, offset: number, length: number): void {
    this.dead.segment = segment;
    this.dead.offset = offset;
    this.dead.length = length;
  }

  /**
   * Records that a key's record is durable at this location, and clears the marks of `mark`. `dead`
   * then holds the record that became dead: the previous one, or the new one if it is older,
   * belongs to a dropped keyspace, or is a tombstone without older copies. While loading such
   * tombstones are not reported, because an older copy may still follow.
   * @param flags - slotRoot, slotTombstone, slotCollection.
   * @param sequence - Only used while loading.
   */
  place(
    key: Uint8Array,
    at: number,
    segment: number,
    offset: number,
    length: number,
    keyspace: number,
    flags: number,
    seconds: number,
    sequence: number,
  ): void {
    this.died(0, 0, 0);
    this.keyspaceCounts.of(keyspace).records++;
    if (this.keyspaceCounts.dropped.has(keyspace)) {
      this.died(segment, offset, length);
      return;
    }
    this.take(key, at);
    if (!this.locate()) this.create(keyspace);
    const { loading } = this;
    let copies = this.copies;
    if ((this.flags & slotPlaced) !== 0) {
      copies = Math.min(copies + 1, copiesMax);
      if (loading !== null && loading.sequence(this.words, this.at) > sequence) {
        this.setFlags(this.flags, copies);
        this.died(segment, offset, length);
        return;
      }
      if (loading !== null)
        this.died(loading.segment(this.words, this.at), this.offset, this.length);
      // A tombstone without older copies was already counted as dead.
      else if (!this.shadowsNothing()) this.died(this.segment, this.offset, this.length);
    }
    const before = this.putLength;
    this.put(segment, offset, length, seconds, sequence);
    this.setFlags(slotUsed | slotPlaced | flags, copies);
    this.keyspaceCounts.replacePut(keyspace, before, this.putLength);
    if ((flags & slotCollection) !== 0) this.hasCollections = true;
    if (loading === null && this.shadowsNothing()) this.died(segment, offset, length);
  }

  /** Updates the counts for a record that `IndexRecords` has indexed; `what` is its result. */
  count(keyspace: number, what: number, length: number, deadLength: number): void {
    const counts = this.keyspaceCounts.of(keyspace);
    counts.records++;
    const before = (what & putBefore) === 0 ? 0 : sizeOf(deadLength);
    this.keyspaceCounts.replacePut(keyspace, before, (what & putAfter) === 0 ? 0 : sizeOf(length));
    counts.live += ((what >>> 2) & 1) - ((what >>> 1) & 1);
    if ((what & placedCollection) !== 0) this.hasCollections = true;
    const expiring = ((what >>> 4) & 1) - ((what >>> 3) & 1);
    counts.expiring += expiring;
    this.expiring += expiring;
  }

  private put(segment: number, offset: number, length: number, seconds: number, sequence: number) {
    const words = this.words;
    words[this.at + wordSegment] = segment;
    words[this.at + wordOffset] = offset;
    words[this.at + wordLength] = length;
    this.setExpiry(seconds);
    this.loading?.set(words, this.at, segment, sequence);
  }

  /** True if a record of the key is on disk. */
  get placed(): boolean {
    return (this.flags & slotPlaced) !== 0;
  }

  /** True if the newest record on disk is a put and its keyspace was not dropped. */
  get readable(): boolean {
    return (
      (this.flags & (slotPlaced | slotTombstone)) === slotPlaced &&
      !this.keyspaceCounts.dropped.has(this.keyspace)
    );
  }

  /** True if the newest record on disk is a collection with pages. */
  get isCollection(): boolean {
    return (this.flags & (slotPlaced | slotCollection)) === (slotPlaced | slotCollection);
  }

  /** True if the slot's tombstone has no older copies and can be removed with its record. */
  get droppable(): boolean {
    return this.shadowsNothing();
  }

  /** Returns true if the slot's record is at this location. */
  isAt(segment: number, offset: number): boolean {
    return (this.flags & slotPlaced) !== 0 && this.segment === segment && this.offset === offset;
  }

  /**
   * Updates the location of the slot found by `find`. The copy of an expired put is a tombstone.
   */
  move(segment: number, offset: number, length: number, tombstone: boolean): void {
    const { putLength } = this;
    if (putLength > 0)
      this.keyspaceCounts.replacePut(this.keyspace, putLength, tombstone ? 0 : sizeOf(length));
    this.words[this.at + wordSegment] = segment;
    this.words[this.at + wordOffset] = offset;
    this.words[this.at + wordLength] = length;
    if (!tombstone || (this.flags & slotTombstone) !== 0) return;
    this.setExpiry(0);
    this.setFlags(this.flags | slotTombstone, this.copies);
  }

  /**
   * Records that one older copy was deleted, for the slot found by `find`. Returns true if the
   * tombstone is no longer needed.
   */
  dropCopy(): boolean {
    const copies = this.copies;
    assert(copies > 0, "more copies were removed than were counted");
    if (copies === copiesMax) return false;
    this.setFlags(this.flags, copies - 1);
    return this.shadowsNothing();
  }

  /**
   * Removes the slot found by `find`, whose record was deleted from disk and has no older copies.
   */
  forget(): void {
    assert(this.copies === 0, "an older copy would reappear");
    this.keyspaceCounts.replacePut(this.keyspace, this.putLength, 0);
    this.setExpiry(0);
    const pending = this.flags & (slotPending | slotRoot);
    if ((pending & slotPending) !== 0) {
      this.setFlags(slotUsed | pending, 0);
      return;
    }
    this.setFlags(slotUsed, 0);
    this.shards.remove(this.shard, this.at);
  }

  /** Marks a root as created or deleted by a change that is not yet on disk. */
  mark(key: Uint8Array, at: number, keyspace: number, exists: boolean): void {
    if (this.keyspaceCounts.dropped.has(keyspace)) return;
    this.take(key, at);
    if (!this.locate()) {
      if (!exists) return;
      this.create(keyspace);
    }
    const flags = (this.flags | slotRoot) & ~(slotPending | slotPendingDelete);
    if (!exists && (flags & slotPlaced) === 0) {
      this.setFlags(slotUsed, 0);
      this.shards.remove(this.shard, this.at);
      return;
    }
    this.setFlags(flags | (exists ? slotPending : slotPendingDelete), this.copies);
  }

  /**
   * Ends loading, and yields the number of slots after each shard.
   * @param died - Receives the segment and length of each tombstone without older copies.
   */
  *finishLoading(died: (segment: number, length: number) => void): Generator<number> {
    const { loading, shards } = this;
    assert(loading !== null, "the index is not being loaded");
    const finish = (shard: number, words: Uint32Array): void => {
      for (let at = 0; at < words.length; at += slotWords) {
        if ((words[at + wordFlags] & slotUsed) === 0) continue;
        loading.restore(words, at);
        this.use(shard, at);
        if (this.droppable) died(this.segment, this.length);
      }
    };
    for (const [shard, words] of shards.words.entries()) {
      if (words.length === 0) continue;
      finish(shard, words);
      yield shards.used[shard];
    }
    this.loading = null;
  }

  /** Selects the slot at word offset `at` of `shard` as the current one. */
  use(shard: number, at: number): void {
    this.shard = shard;
    this.words = this.shards.words[shard];
    this.at = at;
  }

  /** Removes the current slot, whatever it holds, because its keyspace was dropped. */
  evict(): void {
    this.keyspaceCounts.of(this.keyspace).swept++;
    this.setExpiry(0);
    this.setFlags(slotUsed, 0);
    this.shards.remove(this.shard, this.at);
  }
}

function word(key: Uint8Array, at: number): number {
  return ((key[at]! << 24) | (key[at + 1]! << 16) | (key[at + 2]! << 8) | key[at + 3]!) >>> 0;
}
