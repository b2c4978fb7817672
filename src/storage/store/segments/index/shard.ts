/**
 * Slots of the record index. Each shard is a typed array outside the JavaScript heap, organised by
 * sorted linear probing. A slot's home position is proportional to its key. Keys are stored in
 * order, without a gap between home and slot. A look-up is therefore one short search, and a range
 * scan reads sequential memory.
 *
 * A slot has 11 words: key 4 | segment | offset | length | keyspace | flags 8 bits, older copies 24
 * bits | expiry in seconds | accesses, for eviction.
 *
 * Hazard: a slot could become unreachable. Every change keeps the keys ordered and free of gaps,
 * which `check` verifies in tests.
 * @module
 */
import { assert } from "../../../../base/assert.ts";
import { detachBuffer } from "../../../../base/bytes.ts";

export const shardBits = 10;
export const shardCount = 1 << shardBits;
export const slotWords = 11;

export const wordSegment = 4;
export const wordOffset = 5;
export const wordLength = 6;
export const wordKeyspace = 7;
export const wordFlags = 8;
export const wordExpiry = 9;
export const wordAccess = 10;

export const slotUsed = 1;
export const slotRoot = 2;
export const slotTombstone = 4;
/** The root exists because of a change that is not yet on disk. */
export const slotPending = 8;
/** The root was deleted by a change that is not yet on disk. */
export const slotPendingDelete = 16;
/** The newest record on disk is the root of a collection with pages. */
export const slotCollection = 32;
/** The slot's location refers to a record of the key on disk. */
export const slotPlaced = 64;

const capacityMin = 8;
/** Growth factor of a full shard. A larger factor means fewer rebuilds but more unused memory. */
const growth = 1.25;
/** A shard is full when it has keys for this fraction of its homes. */
const loadMax = 0.85;
/** Shifts of more words than this use copyWithin. */
const shiftWordsMax = 64;
const perTwo32 = 1 / 0x1_0000_0000;

/** The number of slots after the last home. A shard that needs more of them grows early. */
function slackOf(capacity: number): number {
  return 16 + Math.min(capacity >>> 4, 64);
}

/**
 * The smallest capacity that holds `keys`. Each shard has its own series of capacities, because the
 * shards fill at the same rate and would otherwise all grow at once. The index therefore takes
 * about 58 bytes per key at any size, whether it has grown or was loaded.
 */
function homesFor(shard: number, keys: number): number {
  let homes = capacityMin * growth ** (shard / shardCount);
  while (Math.floor(homes) * loadMax < keys) homes *= growth;
  return Math.floor(homes);
}

const none = new Uint32Array(0);
let generations = 0;

export class Shards {
  /** Changes whenever a shard is reallocated. Unique among all indexes of this thread. */
  generation = ++generations;
  readonly words: Uint32Array[] = [];
  readonly used = new Int32Array(shardCount);
  readonly capacity = new Uint32Array(shardCount);
  total = 0;
  /** The memory of all shards. */
  bytes = 0;

  constructor() {
    // A shard allocates its memory when its first key is added.
    for (let shard = 0; shard < shardCount; shard++) this.words.push(none);
  }

  /** Returns the slot at which the search for a key begins. */
  home(shard: number, w0: number, w1: number): number {
    const rest = ((w0 << shardBits) | (w1 >>> (32 - shardBits))) >>> 0;
    return (rest * this.capacity[shard] * perTwo32) >>> 0;
  }

  /**
   * Returns the word offset of the first slot, from the key's home on, that is empty or holds an
   * equal or greater key. Returns the array length if there is none.
   */
  seek(shard: number, w0: number, w1: number, w2: number, w3: number): number {
    const words = this.words[shard];
    const end = words.length;
    let at = this.home(shard, w0, w1) * slotWords;
    for (; at < end; at += slotWords) {
      if ((words[at + wordFlags] & slotUsed) === 0) return at;
      const first = words[at];
      if (first < w0) continue;
      if (first > w0) return at;
      const second = words[at + 1];
      if (second < w1) continue;
      if (second > w1) return at;
      const third = words[at + 2];
      if (third < w2) continue;
      if (third > w2 || words[at + 3] >= w3) return at;
    }
    return at;
  }

  /**
   * Inserts an empty slot for a new key and returns its word offset.
   * @param sought - Result of `seek` for this key.
   */
  insert(shard: number, sought: number, w0: number, w1: number, w2: number, w3: number): number {
    let at = sought;
    const used = this.used[shard];
    if (used + 1 > this.capacity[shard] * loadMax) {
      this.grow(shard);
      at = this.seek(shard, w0, w1, w2, w3);
    }
    let free = this.nextFree(this.words[shard], at);
    while (free < 0) {
      this.grow(shard);
      at = this.seek(shard, w0, w1, w2, w3);
      free = this.nextFree(this.words[shard], at);
    }
    const words = this.words[shard];
    if (free - at > shiftWordsMax) words.copyWithin(at + slotWords, at, free);
    else
      for (let to = free + slotWords - 1; to >= at + slotWords; to--)
        words[to] = words[to - slotWords]!;
    words[at] = w0;
    words[at + 1] = w1;
    words[at + 2] = w2;
    words[at + 3] = w3;
    for (let word = 4; word < slotWords; word++) words[at + word] = 0;
    words[at + wordFlags] = slotUsed;
    this.used[shard] = used + 1;
    this.total++;
    return at;
  }

  /** Allocates memory for about `keys` evenly distributed keys. The shards must be empty. */
  reserve(keys: number): void {
    if (keys < shardCount * capacityMin) return;
    assert(this.total === 0, "memory must be reserved before the first key is added");
    for (let shard = 0; shard < shardCount; shard++)
      this.rebuild(shard, homesFor(shard, keys / shardCount));
  }

  private nextFree(words: Uint32Array, from: number): number {
    for (let at = from; at < words.length; at += slotWords)
      if ((words[at + wordFlags] & slotUsed) === 0) return at;
    return -1;
  }

  /** Removes the slot at word offset `at` and moves later ones towards their homes. */
  remove(shard: number, at: number): void {
    const words = this.words[shard];
    let end = at + slotWords;
    for (; end < words.length; end += slotWords) {
      if ((words[end + wordFlags] & slotUsed) === 0) break;
      if (this.home(shard, words[end], words[end + 1]) * slotWords === end) break;
    }
    words.copyWithin(at, at + slotWords, end);
    words.fill(0, end - slotWords, end);
    this.used[shard] = this.used[shard] - 1;
    this.total--;
  }

  private grow(shard: number): void {
    this.rebuild(shard, homesFor(shard, this.capacity[shard] * loadMax + 1));
  }

  /**
   * Frees memory if the shard has lost many of its keys. Must not be called during a scan.
   */
  shrink(shard: number): void {
    const homes = homesFor(shard, this.used[shard]);
    if (this.used[shard] === 0) this.free(shard);
    else if (this.capacity[shard] > (homes + slackOf(homes)) * growth) this.rebuild(shard, homes);
  }

  /** Frees all memory at once, without waiting for the garbage collector. */
  clear(): void {
    for (let shard = 0; shard < shardCount; shard++) this.free(shard);
    this.used.fill(0);
    this.total = 0;
  }

  private free(shard: number): void {
    if (this.capacity[shard] !== 0) this.replace(shard, none);
    this.capacity[shard] = 0;
  }

  /** Rebuilds a shard with at least `capacity` homes. */
  private rebuild(shard: number, capacity: number): void {
    for (let homes = capacity; ; homes += (homes >>> 3) + 8) {
      this.capacity[shard] = homes;
      const words = new Uint32Array((homes + slackOf(homes)) * slotWords);
      if (!this.spread(shard, this.words[shard], words)) continue;
      this.replace(shard, words);
      return;
    }
  }

  private replace(shard: number, words: Uint32Array): void {
    const old = this.words[shard];
    this.words[shard] = words;
    this.generation = ++generations;
    this.bytes += words.byteLength - old.byteLength;
    if (old !== none) detachBuffer(old);
  }

  private spread(shard: number, old: Uint32Array, words: Uint32Array): boolean {
    let next = 0;
    for (let from = 0; from < old.length; from += slotWords) {
      if ((old[from + wordFlags] & slotUsed) === 0) continue;
      const home = this.home(shard, old[from], old[from + 1]) * slotWords;
      const to = home > next ? home : next;
      if (to >= words.length) return false;
      for (let word = 0; word < slotWords; word++) words[to + word] = old[from + word];
      next = to + slotWords;
    }
    return true;
  }

  /** Asserts order, reachability and counts. For tests only: it reads every slot. */
  check(): void {
    let total = 0;
    for (let shard = 0; shard < shardCount; shard++) {
      const words = this.words[shard];
      let count = 0;
      for (let at = 0; at < words.length; at += slotWords) {
        if ((words[at + wordFlags] & slotUsed) === 0) continue;
        count++;
        const key = Array.from(words.subarray(at, at + 4)) as [number, number, number, number];
        assert(this.seek(shard, ...key) === at, "a slot is unreachable or out of order");
      }
      assert(count === this.used[shard], "a shard miscounts");
      total += count;
    }
    assert(total === this.total, "the index's counts are wrong");
  }
}
