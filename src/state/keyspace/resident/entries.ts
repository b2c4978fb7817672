/**
 * Stores the entries of the resident set outside the JavaScript heap. A sharded hash table finds
 * them (linear probing, deletion by shifting back). An entry is a number. Its fields fill one cache
 * line of 64 bytes, because cache misses dominate the cost of a lookup. Key and value lie in the
 * arena as `physical key 16 | key | value`. A slot of the table is `hash, id`, so a lookup reads
 * only the matching entry.
 *
 * Hazard: clients wait while the table grows, shrinks or is compacted, so none of these may handle
 * all entries at once. See docs/design/memory.md#the-cache.
 * @module
 */
import { assert } from "../../../base/assert.ts";
import { detachBuffer, sameBytes } from "../../../base/bytes.ts";
import { type HashSecret, hashIn, hashSecret } from "../pages/hash.ts";
import { Arena, slotBytesMax } from "./arena.ts";
import { putSlot, resized, shiftBack, slotOf } from "./hash-table.ts";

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
/** Shards do not shrink below this size, at which they take 1 MiB together. */
const shardSlotsKept = 2048;

/** Up to this capacity, the table doubles. Copying it then takes a few milliseconds. */
const smallTable = 1 << 16;
/** A cache never has more than one entry for this many bytes of the machine's memory. */
const machineBytesPerEntry = 160;
/** Keeps the offsets of words within 31 bits. */
const reservedMax = 1 << 27;
/** The lines of this many entries fill a huge page. */
const hugePageLines = 1 << 15;
/** Number of ids that one step of `shrink` gives up. Fewer free ids are not worth a step. */
const shrinkStepIds = 16_384;

/** The work of one compaction step, about 2 ms. Checking an entry or copying 32 bytes is a unit. */
const compactStepUnits = 1 << 18;
const moveUnits = 64;
const bytesPerUnit = 32;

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
/** For a free id, its position in `freeIds`. Right after `shrink`, the entry's new id or 0. */
const wordLink = 15;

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
  /** The capacity of a table that is no longer small. Its unused pages take no memory. */
  private reserved: number;
  private i32 = new Int32Array(1024 * words);
  private f64 = new Float64Array(this.i32.buffer);
  /** The number of entries, `top`, and the number of free ids. */
  private readonly counts = new Float64Array(3);
  /** The lowest number of free bytes in slabs since a compaction last found nothing to do. */
  private settledWaste = 0;
  /** The next entry that the compaction visits, counting down, or 0 if none is in progress. */
  private compactHand = 0;
  /** Number of entries that `shrink` has given a lower id. */
  renumbered = 0;
  private freeIds = new Int32Array(1024);
  private readonly shards: Int32Array[] = [];
  private readonly shardUsed = new Int32Array(shardCount);
  readonly secret: HashSecret;
  /** Incremented on each change and each eviction. Until then, earlier ids remain valid. */
  version = 0;
  private moves = 0;
  private moved: EntryTables | null = null;

  /**
   * @param seed - A secret 32-bit value.
   * @param memoryBytes - Memory of the machine or container.
   */
  constructor(seed: number, memoryBytes = 0) {
    this.reserved = Math.min(Math.floor(memoryBytes / machineBytesPerEntry), reservedMax);
    this.secret = hashSecret(seed);
    for (let n = 0; n < shardCount; n++) this.shards.push(new Int32Array(shardSlotsMin * 2));
  }

  get count(): number {
    return this.counts[countEntries];
  }

  /** No entry has a higher id. A walk in steps must count down, because `shrink` lowers ids. */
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
   * Takes one step in moving entries out of sparse slabs, if the arena holds much more memory than
   * its live entries, for example after the sizes of values changed.
   * @returns false if there was nothing to do.
   */
  compact(): boolean {
    if (this.compactHand === 0 && !this.drainSparse()) return false;
    let id = Math.min(this.compactHand, this.top);
    for (let units = 0; id > 0 && units < compactStepUnits; id--) {
      units++;
      if (this.flags(id) === 0 || !this.arena.isDraining(this.address(id))) continue;
      const bytes = physicalBytes + this.keyLength(id) + this.valueLength(id);
      this.move(id, bytes, bytes);
      units += moveUnits + bytes / bytesPerUnit;
    }
    this.compactHand = id;
    this.version++;
    return true;
  }

  private drainSparse(): boolean {
    const { arena } = this;
    const waste = arena.bytes - arena.liveBytes;
    const allowed = arena.liveBytes * spareShare + spareBytes;
    this.settledWaste = Math.min(this.settledWaste, waste);
    if (waste < allowed || waste < this.settledWaste + spareBytes / 2) return false;
    if (arena.drainSparse(waste - allowed / 2) > 0) this.compactHand = this.top;
    else this.settledWaste = waste;
    return this.compactHand > 0;
  }

  /**
   * Takes one step in returning the spare memory of the arena and the shards to the system.
   * @returns false if there was nothing to do.
   */
  trim(): boolean {
    if (this.arena.freeSparePiece() || this.compact() || this.shrinkShard()) return true;
    if (this.arena.drainSparePieces() === 0) return false;
    this.compactHand = this.top;
    return true;
  }

  /**
   * Lowers `top` by one step if many ids are free. The entries above it get free ids, so the caller
   * must pass the ids that it keeps to `forward` before it adds an entry or calls `releaseLines`.
   * @returns false if there was nothing to do.
   */
  shrink(): boolean {
    const { counts, freeIds, i32 } = this;
    if (counts[countFreeIds] < this.count * spareShare + shrinkStepIds) return false;
    for (let n = 0; n < shrinkStepIds; n++) {
      const id = counts[countTop]--;
      const free = freeIds[--counts[countFreeIds]];
      const isUsed = this.flags(id) !== 0;
      if (isUsed) this.renumber(id, free);
      else this.listFree(free, i32[id * words + wordLink]);
      i32[id * words + wordLink] = isUsed ? free : 0;
    }
    this.version++;
    return true;
  }

  private renumber(id: number, to: number): void {
    const { i32 } = this;
    const shard = this.shards[this.hash(id) & (shardCount - 1)];
    shard[slotOf(shard, this.hash(id), id) + 1] = to;
    i32.copyWithin(to * words, id * words, (id + 1) * words);
    // The key catalog knows the entry by its old id, and must mark it again.
    i32[to * words + wordFlags] &= ~flag.countedPresent;
    i32[id * words + wordFlags] = 0;
    i32[id * words + wordKeyspace] = 0;
    this.renumbered++;
  }

  /** Updates ids after `shrink`. The id of a removed entry may become 0, which is never used. */
  forward(ids: Int32Array): void {
    const { i32, top } = this;
    for (let at = 0; at < ids.length; at++)
      while (ids[at] > top) ids[at] = i32[ids[at] * words + wordLink];
  }

  /**
   * Returns the memory that the last `shrink` has vacated to the system.
   * @param release - See `Disk.releasePages`.
   */
  releaseLines(release: (memory: Buffer) => boolean): void {
    const bytesOf = (view: Int32Array): Buffer =>
      Buffer.from(view.buffer, view.byteOffset, view.byteLength);
    const free = this.counts[countFreeIds];
    const from = (this.top + 1) * words;
    const length = (shrinkStepIds + hugePageLines) * words;
    if (release(bytesOf(this.i32.subarray(from, from + length))))
      release(bytesOf(this.freeIds.subarray(free, free + length)));
    else if (this.capacity > smallTable && this.top < smallTable / 2) this.reallocate(smallTable);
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
    i32[line + wordLink] = 0;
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

  private grow(): void {
    const { capacity, reserved } = this;
    if (capacity >= smallTable && capacity < reserved) {
      try {
        this.reallocate(reserved);
        return;
      } catch (error) {
        // The system limits address space, or does not overcommit memory.
        if (!(error instanceof RangeError)) throw error;
        this.reserved = 0;
      }
    }
    this.reallocate(Math.ceil(capacity * (capacity < smallTable ? 2 : 1.25)));
  }

  /**
   * The old tables are freed immediately, because the garbage collector might keep them for hours.
   */
  private reallocate(capacity: number): void {
    const lines = new Int32Array(capacity * words);
    const freeIds = new Int32Array(capacity);
    lines.set(this.i32.subarray(0, (this.top + 1) * words));
    freeIds.set(this.freeIds.subarray(0, this.counts[countFreeIds]));
    detachBuffer(this.i32);
    detachBuffer(this.freeIds);
    this.capacity = capacity;
    this.i32 = lines;
    this.f64 = new Float64Array(lines.buffer);
    this.freeIds = freeIds;
    this.moves++;
  }

  private listFree(id: number, position: number): void {
    this.freeIds[position] = id;
    this.i32[id * words + wordLink] = position;
  }

  private place(id: number, hash: number): void {
    const number = hash & (shardCount - 1);
    let shard = this.shards[number];
    const used = this.shardUsed[number] + 1;
    this.shardUsed[number] = used;
    // The limits differ by up to 3 %, because the shards would otherwise all grow at once.
    const wordsMax = shard.length - (shard.length >>> 11) * number;
    if (used * 3 > wordsMax) shard = this.resizeShard(number, shard.length * 2);
    putSlot(shard, hash, id);
  }

  /** Halves one shard that uses less than a fifth of its slots. @returns false if there is none. */
  private shrinkShard(): boolean {
    const number = this.shards.findIndex(
      ({ length }, n) => length > shardSlotsKept * 2 && this.shardUsed[n] * 10 < length,
    );
    if (number >= 0) this.resizeShard(number, this.shards[number].length / 2);
    return number >= 0;
  }

  private resizeShard(number: number, length: number): Int32Array {
    const shard = resized(this.shards[number], length);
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
    shiftBack(shard, slotOf(shard, hash, id));
    this.shardUsed[number] = this.shardUsed[number] - 1;
    this.arena.free(this.f64[id * doubles + doubleAddress]);
    this.i32[id * words + wordFlags] = 0;
    this.i32[id * words + wordKeyspace] = 0;
    const { counts } = this;
    this.listFree(id, counts[countFreeIds]);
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
