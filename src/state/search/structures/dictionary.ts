/**
 * Maps byte strings, such as terms and key names, to dense integer ids and back. It is a hash table
 * with linear probing. Hazard: clients choose the strings, so the hash function is keyed with a
 * secret.
 * @module
 */
import { assert } from "../../../base/assert.ts";
import { sameBytes } from "../../../base/bytes.ts";
import { type HashSecret, hashKey } from "../../keyspace/pages/hash.ts";
import type { BlockAllocator } from "./block-allocator.ts";
import { ByteStrings } from "./byte-strings.ts";
import { IdPool } from "./id-pool.ts";
import type { MemoryMeter } from "./memory-meter.ts";

/** The result of a lookup that finds nothing. */
export const absent = -1;

const scratch = Buffer.alloc(256);

/** Returns a buffer that starts with the bytes of `text`, and that the next call may overwrite. */
function bytesOf(text: string): Buffer {
  if (text.length > scratch.length) return Buffer.from(text, "latin1");
  for (let at = 0; at < text.length; at++) scratch[at] = text.charCodeAt(at);
  return scratch;
}

export class Dictionary {
  readonly strings: ByteStrings;
  readonly ids: IdPool;
  private readonly meter: MemoryMeter;
  private readonly secret: HashSecret;
  /** An id or `absent` in each slot. The length is a power of two, and at most half is used. */
  private slots = new Int32Array(4).fill(absent);
  private hashes = new Int32Array(0);

  constructor(blocks: BlockAllocator, secret: HashSecret) {
    this.strings = new ByteStrings(blocks);
    this.ids = new IdPool(blocks.meter);
    this.meter = blocks.meter;
    this.secret = secret;
  }

  /** Returns the id of `buffer[start, end)`, or `absent`. */
  find(buffer: Buffer, start: number, end: number): number {
    return this.slots[this.slotOf(hashKey(this.secret, 0, buffer, start, end), buffer, start, end)];
  }

  /** Returns the id of `buffer[start, end)`, and adds the string if it is new. */
  add(buffer: Buffer, start: number, end: number): number {
    const hash = hashKey(this.secret, 0, buffer, start, end);
    const slot = this.slotOf(hash, buffer, start, end);
    if (this.slots[slot] !== absent) return this.slots[slot];
    const id = this.ids.take();
    this.strings.set(id, buffer, start, end);
    this.hashes = this.meter.grow(this.hashes, id + 1);
    this.hashes[id] = hash;
    this.slots[slot] = id;
    if (2 * this.ids.size > this.slots.length) this.doubleSlots();
    return id;
  }

  /** Like `find` and `add`, for text with one character per byte. */
  findText(text: string): number {
    return this.find(bytesOf(text), 0, text.length);
  }

  addText(text: string): number {
    return this.add(bytesOf(text), 0, text.length);
  }

  /**
   * Like `addText` for each text, with `absent` for null. It is faster, because most texts are in
   * their first slot, and those are fetched from memory together.
   */
  addTexts(texts: readonly (string | null)[]): number[] {
    const { slots, strings, secret } = this;
    const mask = slots.length - 1;
    const ids: number[] = [];
    for (const text of texts)
      ids.push(text === null ? 0 : hashKey(secret, 0, bytesOf(text), 0, text.length) & mask);
    for (let n = 0; n < ids.length; n++) ids[n] = slots[ids[n]];
    strings.prefetch(ids);
    for (let n = 0; n < ids.length; n++) {
      const text = texts[n];
      if (text === null) ids[n] = absent;
      else if (ids[n] === absent || !strings.equalsText(ids[n], text)) ids[n] = this.addText(text);
    }
    return ids;
  }

  /** Removes an existing string. Its id may be assigned again. */
  delete(id: number): void {
    const { slots, hashes } = this;
    const mask = slots.length - 1;
    let hole = hashes[id] & mask;
    while (slots[hole] !== id) {
      assert(slots[hole] !== absent, "a deleted string is not in the dictionary");
      hole = (hole + 1) & mask;
    }
    // Backward-shift deletion: an entry moves into the hole unless its home slot lies after it.
    for (let slot = (hole + 1) & mask; slots[slot] !== absent; slot = (slot + 1) & mask) {
      const home = hashes[slots[slot]] & mask;
      if (((slot - home) & mask) < ((slot - hole) & mask)) continue;
      slots[hole] = slots[slot];
      hole = slot;
    }
    slots[hole] = absent;
    this.strings.delete(id);
    this.ids.release(id);
  }

  /** The slot that holds the string, or the empty slot in which it belongs. */
  private slotOf(hash: number, buffer: Buffer, start: number, end: number): number {
    const { slots, strings } = this;
    const mask = slots.length - 1;
    for (let slot = hash & mask; ; slot = (slot + 1) & mask) {
      const id = slots[slot];
      if (id === absent) return slot;
      if (this.hashes[id] !== hash) continue;
      const at = strings.start(id);
      const isSameLength = strings.end(id) - at === end - start;
      if (isSameLength && sameBytes(strings.buffer(id), at, buffer, start, end - start))
        return slot;
    }
  }

  private doubleSlots(): void {
    this.meter.reserve(this.slots.byteLength);
    const slots = new Int32Array(2 * this.slots.length).fill(absent);
    const mask = slots.length - 1;
    for (const id of this.slots) {
      if (id === absent) continue;
      let slot = this.hashes[id] & mask;
      while (slots[slot] !== absent) slot = (slot + 1) & mask;
      slots[slot] = id;
    }
    this.slots = slots;
  }
}
