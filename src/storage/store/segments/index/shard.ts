/**
 * Slots of the record index. Each shard is a typed array outside the JavaScript heap, organised by
 * sorted linear probing. A slot's home position is proportional to its key. Keys are stored in
 * order, without a gap between home and slot. A look-up is therefore one short search, and a range
 * scan reads sequential memory.
 *
 * A slot has 11 words: key 4 | segment | offset | length | keyspace | flags 8 bits, older copies 24
 * bits | expiry in seconds | accesses, for eviction. While loading, two more words hold the
 * record's sequence.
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
/** While loading, the high and low word of the sequence follow. */
export const loadingWords = 13;

export const wordSegment = 4;
export const wordOffset = 5;
export const wordLength = 6;
export const wordKeyspace = 7;
export const wordFlags = 8;
export const wordExpiry = 9;
export const wordAccess = 10;
export const wordSequence = 11;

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
/** Shifts of more words than this use copyWithin. */
const shiftWordsMax = 64;
const perTwo32 = 1 / 0x1_0000_0000;

function slackOf(capacity: number): number {
  return 16 + (capacity >>> 4);
}

function homesFor(keys: number): number {
  return Math.max(capacityMin, Math.ceil(keys / 0.7));
}

let generations = 0;

export class Shards {
  stride: number;
  /** Changes whenever a shard is reallocated. Unique among all indexes of this thread. */
  generation = ++generations;
  readonly words: Uint32Array[] = [];
  readonly used = new Int32Array(shardCount);
  readonly capacity = new Uint32Array(shardCount);
  total = 0;
  /** The memory that the shards share while they are loaded. */
  private reserved: ArrayBuffer | null = null;

  constructor(stride: number) {
    this.stride = stride;
    // A shard allocates its memory when its first key is added.
    const none = new Uint32Array(0);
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
    const stride = this.stride;
    const end = words.length;
    let at = this.home(shard, w0, w1) * stride;
    for (; at < end; at += stride) {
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
    if (used + 1 > this.capacity[shard] * 0.8) {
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
    const { stride } = this;
    if (free - at > shiftWordsMax) words.copyWithin(at + stride, at, free);
    else for (let to = free + stride - 1; to >= at + stride; to--) words[to] = words[to - stride]!;
    words[at] = w0;
    words[at + 1] = w1;
    words[at + 2] = w2;
    words[at + 3] = w3;
    for (let word = 4; word < stride; word++) words[at + word] = 0;
    words[at + wordFlags] = slotUsed;
    this.used[shard] = used + 1;
    this.total++;
    return at;
  }

  /** Allocates memory for about `keys` evenly distributed keys. The shards must be empty. */
  reserve(keys: number): void {
    if (keys < shardCount * capacityMin) return;
    const homes = homesFor(keys / shardCount);
    const words = (homes + slackOf(homes)) * this.stride;
    // One allocation, which the kernel can back with huge pages.
    const memory = new ArrayBuffer(shardCount * words * 4);
    this.reserved = memory;
    this.generation = ++generations;
    for (let shard = 0; shard < shardCount; shard++) {
      assert(this.capacity[shard] === 0, "memory must be reserved before the first key is added");
      this.capacity[shard] = homes;
      this.words[shard] = new Uint32Array(memory, shard * words * 4, words);
    }
  }

  private nextFree(words: Uint32Array, from: number): number {
    const stride = this.stride;
    for (let at = from; at < words.length; at += stride)
      if ((words[at + wordFlags] & slotUsed) === 0) return at;
    return -1;
  }

  /** Removes the slot at word offset `at` and moves later ones towards their homes. */
  remove(shard: number, at: number): void {
    const words = this.words[shard];
    const stride = this.stride;
    let end = at + stride;
    for (; end < words.length; end += stride) {
      if ((words[end + wordFlags] & slotUsed) === 0) break;
      if (this.home(shard, words[end], words[end + 1]) * stride === end) break;
    }
    words.copyWithin(at, at + stride, end);
    words.fill(0, end - stride, end);
    this.used[shard] = this.used[shard] - 1;
    this.total--;
  }

  private grow(shard: number): void {
    const wanted = Math.ceil(this.capacity[shard] * growth);
    this.rebuild(shard, Math.max(wanted, capacityMin), this.stride);
  }

  /** Rebuilds a shard with at least `capacity` homes, and frees its old array. */
  private rebuild(shard: number, capacity: number, stride: number): void {
    const old = this.words[shard];
    for (let homes = capacity; ; homes += (homes >>> 3) + 8) {
      this.capacity[shard] = homes;
      const words = new Uint32Array((homes + slackOf(homes)) * stride);
      if (this.spread(shard, old, words, stride)) {
        this.words[shard] = words;
        this.generation = ++generations;
        if (old.length > 0 && old.buffer !== this.reserved) detachBuffer(old);
        return;
      }
    }
  }

  private spread(shard: number, old: Uint32Array, words: Uint32Array, stride: number): boolean {
    const kept = Math.min(stride, this.stride);
    let next = 0;
    for (let from = 0; from < old.length; from += this.stride) {
      if ((old[from + wordFlags] & slotUsed) === 0) continue;
      const home = this.home(shard, old[from], old[from + 1]) * stride;
      const to = home > next ? home : next;
      if (to >= words.length) return false;
      for (let word = 0; word < kept; word++) words[to + word] = old[from + word];
      next = to + stride;
    }
    return true;
  }

  /** Frees the words that only loading needs. */
  finishLoading(): void {
    for (let shard = 0; shard < shardCount; shard++)
      if (this.capacity[shard] !== 0) this.rebuild(shard, homesFor(this.used[shard]), slotWords);
    this.stride = slotWords;
    this.reserved?.transfer(0);
    this.reserved = null;
  }

  /** Asserts order, reachability and counts. For tests only: it reads every slot. */
  check(): void {
    let total = 0;
    for (let shard = 0; shard < shardCount; shard++) {
      const words = this.words[shard];
      let count = 0;
      for (let at = 0; at < words.length; at += this.stride) {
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

  bytes(): number {
    let sum = 0;
    for (const words of this.words) sum += words.byteLength;
    return sum;
  }
}
