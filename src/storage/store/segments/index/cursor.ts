/**
 * Scans the record index in the order of physical keys. Cursors are stateless: they are the first
 * 32 bits of the next key, followed by 32 zeros. They stay valid while the index grows or changes
 * and across restarts. A key that exists during the whole scan is visited exactly once.
 * @module
 */
import { assert } from "../../../../base/assert.ts";
import type { VisitSample } from "../../store.ts";
import { isLiveRoot, type RecordIndex } from "./record-index.ts";
import {
  shardBits,
  shardCount,
  slotPlaced,
  slotTombstone,
  slotUsed,
  slotWords,
  wordAccess,
  wordExpiry,
  wordFlags,
  wordKeyspace,
} from "./shard.ts";

/** Receives the 16 bytes of a physical key, which are valid only during the call. */
type Visit = (physical: Buffer) => void;

const physical = Buffer.alloc(16);

function keyOf(words: Uint32Array, at: number): Buffer {
  for (let word = 0; word < 4; word++) physical.writeUInt32BE(words[at + word], word * 4);
  return physical;
}

/**
 * Minimum number of slots examined per scan step. Other databases share the index, so few of them
 * may match.
 */
const examinedMin = 32 * 1024;
/** An empty slot counts too, because most slots are empty after a mass deletion. */
const emptySlotShare = 1 / 8;

/**
 * Visits about `count` live roots of a keyspace, starting at `cursor`.
 * @returns The next cursor, or 0n at the end.
 */
export function scanRoots(
  index: RecordIndex,
  keyspace: number,
  cursor: bigint,
  count: number,
  visit: Visit,
): bigint {
  if (index.keyspaceCounts.live(keyspace) === 0) return 0n;
  const isWanted = (flags: number, of: number): boolean => of === keyspace && isLiveRoot(flags);
  return scan(index, cursor, count, isWanted, visit);
}

/** Visits about `count` existing records on disk, including pages. @returns as `scanRoots`. */
export function scanRecords(
  index: RecordIndex,
  cursor: bigint,
  count: number,
  visit: Visit,
): bigint {
  const onDisk = (flags: number): boolean => (flags & (slotPlaced | slotTombstone)) === slotPlaced;
  return scan(index, cursor, count, onDisk, visit);
}

/** @param isWanted - Takes the flags and the keyspace of a slot. */
function scan(
  index: RecordIndex,
  cursor: bigint,
  count: number,
  isWanted: (flags: number, keyspace: number) => boolean,
  visit: Visit,
): bigint {
  const from0 = Number(cursor >> 32n);
  const from1 = Number(cursor & 0xffff_ffffn);
  let budget = Math.max(examinedMin, count * 8);
  let wanted = count;
  for (let shard = from0 >>> (32 - shardBits); shard < shardCount; shard++) {
    if (index.shards.used[shard] === 0) continue;
    const words = index.shards.words[shard];
    const first = from0 >>> (32 - shardBits) === shard;
    let at = first ? index.shards.seek(shard, from0, from1, 0, 0) : 0;
    let last0 = -1;
    for (; at < words.length; at += slotWords) {
      const flags = words[at + wordFlags];
      if ((flags & slotUsed) === 0) {
        budget -= emptySlotShare;
        continue;
      }
      const w0 = words[at];
      // Keys with the same cursor must be returned together.
      if ((wanted <= 0 || budget <= 0) && w0 !== last0) return BigInt(w0) << 32n;
      last0 = w0;
      budget--;
      if (!isWanted(flags, words[at + wordKeyspace])) continue;
      wanted--;
      visit(keyOf(words, at));
    }
    assert(words === index.shards.words[shard], "the index grew during a scan");
  }
  return 0n;
}

/** The number of neighbouring roots among which `randomRoot` chooses. */
const randomRootChoices = 8;

/**
 * Returns one of the live roots of the keyspace after the random position `draw` in [0, 1). If it
 * always took the first, a key right behind another one would hardly ever be chosen.
 * @returns A view that is valid until the next scan, or null if the keyspace is empty.
 */
export function randomRoot(index: RecordIndex, keyspace: number, draw: number): Buffer | null {
  const live = index.keyspaceCounts.live(keyspace);
  if (live === 0) return null;
  let skips = Math.floor(draw * 2 ** 32) % Math.min(live, randomRootChoices);
  const start = Math.floor(draw * shardCount);
  const within = draw * shardCount - start;
  for (let step = 0; step <= shardCount; step++) {
    const words = index.shards.words[(start + step) % shardCount];
    let at = step === 0 ? Math.floor((within * words.length) / slotWords) * slotWords : 0;
    for (; at < words.length; at += slotWords)
      if (
        words[at + wordKeyspace] === keyspace &&
        isLiveRoot(words[at + wordFlags]) &&
        skips-- === 0
      )
        return keyOf(words, at);
  }
  return null;
}

/**
 * Iterates over all slots in steps and starts over at the end. Slots may move between steps, so it
 * continues by key. A slot that exists during the whole iteration is visited once.
 */
export class IndexCursor {
  private readonly index: RecordIndex;
  private shard = 0;
  /** The key to continue from; null for the first key of the shard. */
  private next: Uint32Array | null = null;

  constructor(index: RecordIndex) {
    this.index = index;
  }

  restart(): void {
    this.shard = 0;
    this.next = null;
  }

  /**
   * Visits the roots that have an expiry among the next `budget` slots, whether or not they have
   * expired. See `walk`.
   */
  expired(
    nowMs: number,
    budget: number,
    visit: Visit,
    alive: (keyspace: number, leftMs: number) => void,
  ): boolean {
    if (this.index.expiring === 0) return true;
    const now = Math.floor(nowMs / 1000);
    const each = (words: Uint32Array, at: number): boolean => {
      const expiry = words[at + wordExpiry];
      if (!isLiveRoot(words[at + wordFlags])) return false;
      if (expiry > now) alive(words[at + wordKeyspace], expiry * 1000 - nowMs);
      else visit(keyOf(words, at));
      return false;
    };
    return this.walk(budget, each, true);
  }

  /** Visits the keys with a record on disk among the next `budget` slots. See `walk`. */
  sample(budget: number, onlyExpiring: boolean, visit: VisitSample): boolean {
    const each = (words: Uint32Array, at: number): boolean => {
      const flags = words[at + wordFlags];
      if (isLiveRoot(flags) && (flags & (slotPlaced | slotTombstone)) === slotPlaced)
        visit(
          keyOf(words, at),
          words[at + wordKeyspace],
          words[at + wordExpiry],
          words[at + wordAccess],
        );
      return false;
    };
    return this.walk(budget, each, onlyExpiring);
  }

  /**
   * Visits the next slots. `each` must return true if it removed the slot.
   * @param onlyExpiring - Passes over slots without an expiry, which is several times as fast.
   * @returns True at the end; the next call starts over.
   */
  walk(
    budget: number,
    each: (words: Uint32Array, at: number, shard: number) => boolean,
    onlyExpiring = false,
  ): boolean {
    const shards = this.index.shards;
    for (let left = budget; left > 0;) {
      const words = shards.words[this.shard];
      for (let at = this.start(); at < words.length; left--) {
        if (onlyExpiring && left > 0 && words[at + wordExpiry] === 0) {
          at += slotWords;
          continue;
        }
        const used = (words[at + wordFlags] & slotUsed) !== 0;
        if (used && left <= 0) {
          this.next = words.slice(at, at + 4);
          return false;
        }
        if (!used || !each(words, at, this.shard)) at += slotWords;
      }
      assert(words === shards.words[this.shard], "the index grew during a walk");
      this.next = null;
      this.shard = (this.shard + 1) % shardCount;
      if (this.shard === 0) return true;
    }
    return false;
  }

  /** Returns the word offset in the shard at which to continue. */
  private start(): number {
    if (this.next === null) return 0;
    const [w0, w1, w2, w3] = this.next as unknown as [number, number, number, number];
    return this.index.shards.seek(this.shard, w0, w1, w2, w3);
  }
}
