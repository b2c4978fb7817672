/**
 * A set of small integers, with one bit for each. Queries represent sets of documents this way, so
 * that Boolean operators process 32 documents per step.
 * @module
 */
import type { MemoryMeter } from "./memory-meter.ts";

/** Counts the set bits of a word. */
export function popCount(word: number): number {
  const pairs = word - ((word >>> 1) & 0x5555_5555);
  const nibbles = (pairs & 0x3333_3333) + ((pairs >>> 2) & 0x3333_3333);
  return Math.imul((nibbles + (nibbles >>> 4)) & 0x0f0f_0f0f, 0x0101_0101) >>> 24;
}

export class BitSet {
  private words: Int32Array;

  /** @param capacity - All members will be below this number. */
  constructor(capacity = 0) {
    this.words = new Int32Array((capacity + 31) >> 5);
  }

  get capacity(): number {
    return this.words.length * 32;
  }

  /** Raises the capacity to at least `capacity`. */
  reserve(capacity: number, meter: MemoryMeter): void {
    this.words = meter.grow(this.words, (capacity + 31) >> 5);
  }

  has(member: number): boolean {
    return (this.words[member >> 5] & (1 << member)) !== 0;
  }

  add(member: number): void {
    this.words[member >> 5] |= 1 << member;
  }

  delete(member: number): void {
    this.words[member >> 5] &= ~(1 << member);
  }

  /** Ignores the members that exceed this set's capacity. */
  addAll({ words: others }: BitSet): this {
    const { words } = this;
    const end = Math.min(words.length, others.length);
    for (let at = 0; at < end; at++) words[at] |= others[at];
    return this;
  }

  deleteAll({ words: others }: BitSet): this {
    const { words } = this;
    const end = Math.min(words.length, others.length);
    for (let at = 0; at < end; at++) words[at] &= ~others[at];
    return this;
  }

  /** Keeps only the members that the other set has too. */
  retainAll({ words: others }: BitSet): this {
    const { words } = this;
    const end = Math.min(words.length, others.length);
    for (let at = 0; at < end; at++) words[at] &= others[at];
    words.fill(0, end);
    return this;
  }

  /** @param capacity - Must not be less than this set's. */
  copy(capacity = this.capacity): BitSet {
    const copy = new BitSet(capacity);
    copy.words.set(this.words);
    return copy;
  }

  count(): number {
    const { words } = this;
    let count = 0;
    for (let at = 0; at < words.length; at++) if (words[at] !== 0) count += popCount(words[at]);
    return count;
  }

  /** Returns the members in ascending order. */
  toArray(): Int32Array {
    const { words } = this;
    const members = new Int32Array(this.count());
    for (let at = 0, count = 0; count < members.length; at++)
      for (let word = words[at]; word !== 0; word &= word - 1)
        members[count++] = at * 32 + 31 - Math.clz32(word & -word);
    return members;
  }
}
