/**
 * Stores the entries of the resident set outside the JavaScript heap. A sharded hash table finds
 * them (linear probing, deletion by shifting back). An entry is a number. Its fields fill one cache
 * line of 64 bytes, because cache misses dominate the cost of a lookup. Key and value lie in the
 * arena as `physical key 16 | key | value`. A slot of the table is `hash, id`, so a lookup reads
 * only the matching entry.
 * @module
 */
import { assert } from "../../../base/assert.ts";
import { detachBuffer, sameBytes } from "../../../base/bytes.ts";
import { type HashSecret, hashIn, hashSecret } from "../pages/hash.ts";
import { Arena, slotBytesMax } from "./arena.ts";
import { putSlot, shiftBack } from "./hash-table.ts";

export const flag = {
  type: 15,
  /**
   * The key is deleted as far as readers are concerned. The entry is kept until its tombstone is
   * durable.
   */
  deleted: 16,
  /** OBJECT ENCODING reports raw. */
  raw: 32,
  /** The entry has been used since the clock hand last passed it. */
  used: 64,
  /** The entry has changed since the last freeze and is on the dirty list. */
  dirty: 128,
  /** The entry is in the frozen set and has not been encoded yet. */
  frozen: 256,
  /** The entry has been encoded into a run that is not in the store's index yet. */
  flushing: 512,
  /** The physical key, which precedes the key, has been filled in. */
  physical: 1024,
  /** The key catalog counts this unflushed key as present. */
  countedPresent: 2048,
  /** The key catalog counts this unflushed key as deleted. */
  countedDeleted: 4096,
  /**
   * The entry was created without reading the key's record from disk, which may be a collection
   * with pages.
   */
  unseen: 8192,
  /** A field of this hash has had an expiry at some point. */
  timed: 16384,
} as const;

/** If this bit is set in a keyspace number, its entries are collection pages rather than keys. */
export const pageBit = 0x8000_0000;
/** Returns the keyspace to which a key or a page belongs. */
export const keyspaceOf = (keyspace: number): number => keyspace & (pageBit - 1);

/** An entry with one of these flags must stay resident. */
export const pinned = flag.dirty | flag.frozen | flag.flushing;
export const physicalBytes = 16;
/**
 * Per-entry overhead in addition to the arena slot: one cache line and a share of the hash table.
 */
export const entryBytes = 80;

/** How much free memory the arena may hold: a fraction of the live bytes plus a fixed amount. */
const spareShare = 1 / 32;
const spareBytes = 4 << 20;

const shardCount = 64;
const shardSlotsMin = 256;

/** Above this capacity the table grows by a quarter instead of doubling. */
const largeTable = 1 << 16;

/** Number of 32-bit words per entry. */
export const lineWords = 16;
const words = lineWords;
const wordHash = 0;
const wordFlags = 1;
const wordKeyLength = 2;
const wordValueLength = 3;
const wordKeyspace = 4;
const wordOrdinal = 5;
const wordAccess = 6;
const wordRoom = 7;
/** Offsets of the 64-bit fields, in units of 8 bytes. */
const doubles = 8;
const doubleAddress = 4;
const doubleExpireAt = 5;
const doubleIndex = 6;
/** See `PageIndex.isWhole`. */
export const wordWhole = 14;

/** Indices of the counters. */
const countEntries = 0;
const countTop = 1;
const countFreeIds = 2;

let generations = 0;

/** All entry memory, in the layout that the addon expects. */
interface EntryTables {
  /** Shards, entry fields, used slots per shard, free ids and counts; then the arena's tables. */
  readonly words: readonly Int32Array[];
  readonly pieces: readonly Buffer[];
  /** Unique per set of tables in this thread. The addon re-reads the tables when it changes. */
  readonly generation: number;
  /**
   * Number of times that the entry tables and the arena had been reallocated when this snapshot was
   * taken.
   */
  readonly moves: number;
  readonly arenaMoves: number;
}

export class EntryTable {
  readonly arena = new Arena();
  private capacity = 1024;
  private i32 = new Int32Array(1024 * words);
  private f64 = new Float64Array(this.i32.buffer);
  /** The number of entries, the highest id ever used, and the number of free ids. */
  private readonly counts = new Float64Array(3);
  /** Size of the arena in bytes at which the next compaction is worthwhile. */
  private compactAt = 0;
  private freeIds = new Int32Array(1024);
  private readonly shards: Int32Array[] = [];
  private readonly shardUsed = new Int32Array(shardCount);
  readonly secret: HashSecret;
  /** Incremented on each change and each eviction. Until then, earlier ids remain valid. */
  version = 0;
  private moves = 0;
  private moved: EntryTables | null = null;

  /** @param seed - A secret 32-bit value. */
  constructor(seed: number) {
    this.secret = hashSecret(seed);
    for (let n = 0; n < shardCount; n++) this.shards.push(new Int32Array(shardSlotsMin * 2));
  }

  get count(): number {
    return this.counts[countEntries];
  }

  /** The highest id used so far. */
  get top(): number {
    return this.counts[countTop];
  }

  /** All tables, for the addon's bulk operations. */
  get tables(): EntryTables {
    const { arena, moved } = this;
    if (moved?.moves === this.moves && moved.arenaMoves === arena.moves) return moved;
    const counts = new Int32Array(this.counts.buffer);
    this.moved = {
      words: [...this.shards, this.i32, this.shardUsed, this.freeIds, counts, ...arena.books],
      pieces: [...arena.pieces],
      generation: ++generations,
      moves: this.moves,
      arenaMoves: arena.moves,
    };
    return this.moved;
  }

  /** Fields of all entries, 16 words each, for bulk reads. Reallocated when the table grows. */
  get lines(): Int32Array {
    return this.i32;
  }

  get bytes(): number {
    return this.arena.liveBytes + this.count * entryBytes;
  }

  /**
   * Moves entries out of sparse slabs when the arena holds much more memory than its live entries,
   * for example after the sizes of values changed. Makes one pass over all entries, then pauses for
   * a while.
   */
  compact(): void {
    const arena = this.arena;
    const excess = arena.bytes - arena.liveBytes * (1 + spareShare) - spareBytes;
    if (excess < 0 || arena.bytes < this.compactAt) return;
    this.compactAt = arena.bytes + spareBytes / 2;
    if (arena.drainSparse(excess + spareBytes / 2) === 0) return;
    for (let id = 1; id <= this.top; id++) {
      if (this.flags(id) === 0 || !arena.isDraining(this.address(id))) continue;
      const bytes = physicalBytes + this.keyLength(id) + this.valueLength(id);
      this.move(id, bytes, bytes);
    }
    this.compactAt = arena.bytes + spareBytes / 2;
  }

  hashOf(keyspace: number, buffer: Uint8Array, start: number, end: number): number {
    return hashIn(this.secret, keyspace, buffer, start, end);
  }

  /** @returns the entry's id, or 0 if there is none. Deleted and expired entries are included. */
  find(hash: number, keyspace: number, buffer: Uint8Array, start: number, end: number): number {
    const shard = this.shards[hash & (shardCount - 1)];
    const mask = shard.length - 1;
    for (let at = (hash >>> 5) & mask & ~1; ; at = (at + 2) & mask) {
      const id = shard[at + 1];
      if (id === 0) return 0;
      if (shard[at] === hash && this.hasKey(id, keyspace, buffer, start, end)) return id;
    }
  }

  /** False if no entry has this hash. True does not prove that the key is resident. */
  mayContain(hash: number): boolean {
    const shard = this.shards[hash & (shardCount - 1)];
    const mask = shard.length - 1;
    for (let at = (hash >>> 5) & mask & ~1; shard[at + 1] !== 0; at = (at + 2) & mask)
      if (shard[at] === hash) return true;
    return false;
  }

  /** True if the entry has this key. Always false for an unused id. */
  hasKey(id: number, keyspace: number, buffer: Uint8Array, start: number, end: number): boolean {
    const length = end - start;
    const line = id * words;
    if (this.i32[line + wordKeyLength] !== length) return false;
    if (this.i32[line + wordKeyspace] !== (keyspace | 0)) return false;
    const address = this.f64[id * doubles + doubleAddress];
    const own = this.arena.buffer(address);
    const at = this.arena.offset(address) + physicalBytes;
    return sameBytes(own, at, buffer, start, length);
  }

  /** Adds an entry for a key that is not in the table. The value is uninitialised. */
  insert(
    hash: number,
    keyspace: number,
    buffer: Uint8Array,
    start: number,
    end: number,
    valueLength: number,
  ): number {
    const id = this.takeId();
    const keyLength = end - start;
    const needed = physicalBytes + keyLength + valueLength;
    const address = this.arena.allocate(needed);
    const { i32, f64 } = this;
    const line = id * words;
    i32[line + wordHash] = hash;
    i32[line + wordFlags] = 0;
    i32[line + wordKeyLength] = keyLength;
    i32[line + wordValueLength] = valueLength;
    i32[line + wordKeyspace] = keyspace;
    i32[line + wordAccess] = 0;
    i32[line + wordWhole] = 0;
    i32[line + wordRoom] = Arena.slotBytes(needed);
    f64[id * doubles + doubleAddress] = address;
    f64[id * doubles + doubleExpireAt] = 0;
    const own = this.arena.buffer(address);
    const at = this.arena.offset(address) + physicalBytes;
    if (keyLength <= 32) for (let n = 0; n < keyLength; n++) own[at + n] = buffer[start + n];
    else own.set(buffer.subarray(start, end), at);
    this.place(id, hash);
    this.counts[countEntries]++;
    return id;
  }

  private takeId(): number {
    const { counts } = this;
    const free = counts[countFreeIds];
    if (free > 0) {
      counts[countFreeIds] = free - 1;
      return this.freeIds[free - 1];
    }
    const id = counts[countTop] + 1;
    counts[countTop] = id;
    if (id === this.capacity) this.grow();
    return id;
  }

  /**
   * The old tables are freed immediately, because the garbage collector might keep them for hours.
   */
  private grow(): void {
    this.capacity = Math.ceil(this.capacity * (this.capacity < largeTable ? 2 : 1.25));
    const lines = new Int32Array(this.capacity * words);
    lines.set(this.i32);
    detachBuffer(this.i32);
    this.i32 = lines;
    this.f64 = new Float64Array(lines.buffer);
    // The table grows only when no id is free.
    detachBuffer(this.freeIds);
    this.freeIds = new Int32Array(this.capacity);
    this.moves++;
  }

  private place(id: number, hash: number): void {
    const number = hash & (shardCount - 1);
    let shard = this.shards[number];
    const used = this.shardUsed[number] + 1;
    this.shardUsed[number] = used;
    if (used * 3 > shard.length) shard = this.growShard(number);
    putSlot(shard, hash, id);
  }

  private growShard(number: number): Int32Array {
    const old = this.shards[number];
    const shard = new Int32Array(old.length * 2);
    for (let at = 0; at < old.length; at += 2)
      if (old[at + 1] !== 0) putSlot(shard, old[at], old[at + 1]);
    detachBuffer(old);
    this.shards[number] = shard;
    this.moves++;
    return shard;
  }

  /** Removes an entry and frees its memory. */
  remove(id: number): void {
    assert((this.flags(id) & pinned) === 0, "a pinned entry was removed");
    const hash = this.i32[id * words + wordHash];
    const number = hash & (shardCount - 1);
    const shard = this.shards[number];
    const mask = shard.length - 1;
    let at = (hash >>> 5) & mask & ~1;
    while (shard[at + 1] !== id) at = (at + 2) & mask;
    shiftBack(shard, at);
    this.shardUsed[number] = this.shardUsed[number] - 1;
    this.arena.free(this.f64[id * doubles + doubleAddress]);
    this.i32[id * words + wordFlags] = 0;
    this.i32[id * words + wordKeyspace] = 0;
    const { counts } = this;
    this.freeIds[counts[countFreeIds]] = id;
    counts[countFreeIds]++;
    counts[countEntries]--;
  }

  /** Resizes the value to `length` bytes. Keeps the first min(old, new) bytes. */
  resize(id: number, length: number): void {
    const head = physicalBytes + this.keyLength(id);
    const needed = head + length;
    const room = this.i32[id * words + wordRoom];
    if (needed > room || needed * 2 < room) {
      const keep = head + Math.min(length, this.valueLength(id));
      const wanted = needed > slotBytesMax && needed > room ? Math.ceil(needed * 1.25) : needed;
      this.move(id, wanted, keep);
    }
    this.i32[id * words + wordValueLength] = length;
  }

  /** Moves an entry to an allocation of `bytes` bytes and copies its first `keep` bytes. */
  private move(id: number, bytes: number, keep: number): void {
    const { arena } = this;
    const old = this.address(id);
    const from = arena.offset(old);
    const address = arena.allocate(bytes);
    arena.buffer(old).copy(arena.buffer(address), arena.offset(address), from, from + keep);
    arena.free(old);
    this.f64[id * doubles + doubleAddress] = address;
    this.i32[id * words + wordRoom] = Arena.slotBytes(bytes);
  }

  private address(id: number): number {
    return this.f64[id * doubles + doubleAddress];
  }
  hash(id: number): number {
    return this.i32[id * words + wordHash];
  }
  flags(id: number): number {
    return this.i32[id * words + wordFlags];
  }
  setFlags(id: number, flags: number): void {
    this.i32[id * words + wordFlags] = flags;
  }
  keyLength(id: number): number {
    return this.i32[id * words + wordKeyLength];
  }
  valueLength(id: number): number {
    return this.i32[id * words + wordValueLength];
  }
  /** An unsigned 32-bit value, or 0 for an unused id. */
  keyspace(id: number): number {
    return this.i32[id * words + wordKeyspace] >>> 0;
  }
  /** The expiry in milliseconds since 1970, or 0 for none. */
  expireAt(id: number): number {
    return this.f64[id * doubles + doubleExpireAt];
  }
  setExpireAt(id: number, expireAt: number): void {
    this.f64[id * doubles + doubleExpireAt] = expireAt;
  }
  /** Log index of the last change. */
  index(id: number): number {
    return this.f64[id * doubles + doubleIndex];
  }
  ordinal(id: number): number {
    return this.i32[id * words + wordOrdinal] >>> 0;
  }
  setModified(id: number, index: number, ordinal: number): void {
    this.f64[id * doubles + doubleIndex] = index;
    this.i32[id * words + wordOrdinal] = ordinal;
  }
  /** Time of the last access, in seconds since 1970. */
  access(id: number): number {
    return this.i32[id * words + wordAccess] >>> 0;
  }
  setAccess(id: number, seconds: number): void {
    this.i32[id * words + wordAccess] = seconds;
  }

  buffer(id: number): Buffer {
    return this.arena.buffer(this.address(id));
  }
  physicalAt(id: number): number {
    return this.arena.offset(this.address(id));
  }
  keyAt(id: number): number {
    return this.physicalAt(id) + physicalBytes;
  }
  valueAt(id: number): number {
    return this.physicalAt(id) + physicalBytes + this.keyLength(id);
  }
}
