/**
 * One shard of the hash table: linear probing over slots `hash, id`, where id 0 marks a free slot.
 * @module
 */
import { detachBuffer } from "../../../base/bytes.ts";

/**
 * Inserts a slot. The low bits of the hash select the shard, and the bits above them select the
 * first probe position.
 */
export function putSlot(shard: Int32Array, hash: number, id: number): void {
  const mask = shard.length - 1;
  let at = (hash >>> 5) & mask & ~1;
  while (shard[at + 1] !== 0) at = (at + 2) & mask;
  shard[at] = hash;
  shard[at + 1] = id;
}

/** Returns a shard of `length` words with the slots of `old`, which is freed. */
export function resized(old: Int32Array, length: number): Int32Array {
  const shard = new Int32Array(length);
  for (let at = 0; at < old.length; at += 2)
    if (old[at + 1] !== 0) putSlot(shard, old[at], old[at + 1]);
  detachBuffer(old);
  return shard;
}

/** Returns the position of a slot that is in the shard. */
export function slotOf(shard: Int32Array, hash: number, id: number): number {
  const mask = shard.length - 1;
  let at = (hash >>> 5) & mask & ~1;
  while (shard[at + 1] !== id) at = (at + 2) & mask;
  return at;
}

/** Closes the gap left by a removed slot, because probing stops at the first free slot. */
export function shiftBack(shard: Int32Array, from: number): void {
  const mask = shard.length - 1;
  let hole = from;
  for (let at = (hole + 2) & mask; shard[at + 1] !== 0; at = (at + 2) & mask) {
    const home = (shard[at] >>> 5) & mask & ~1;
    if (((at - home) & mask) < ((at - hole) & mask)) continue;
    shard[hole] = shard[at];
    shard[hole + 1] = shard[at + 1];
    hole = at;
  }
  shard[hole + 1] = 0;
}
