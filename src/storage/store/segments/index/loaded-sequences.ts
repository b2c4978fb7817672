/**
 * Keeps the sequence of each slot's record while the index is loaded, so that the newest record of
 * a key wins in any order. Hazard: with wider slots, a node would need more memory to start than
 * to serve. The low 32 bits therefore borrow the word for accesses. The high bits are the same for
 * many records of a segment, so the segment's word refers to a small table of both.
 * @module
 */
import { wordAccess, wordSegment } from "./shard.ts";

const two32 = 0x1_0000_0000;

export class LoadedSequences {
  /** Each row is a sequence whose low 32 bits are replaced by a segment number. */
  private readonly rows: number[] = [];
  private readonly numbers = new Map<number, number>();
  private last = 0;

  /** Writes both into the slot at word offset `at`. @param sequence - A safe integer. */
  set(words: Uint32Array, at: number, segment: number, sequence: number): void {
    const low = sequence >>> 0;
    const row = sequence - low + segment;
    if (this.rows[this.last] !== row) {
      this.last = this.numbers.get(row) ?? this.rows.push(row) - 1;
      this.numbers.set(row, this.last);
    }
    words[at + wordSegment] = this.last;
    words[at + wordAccess] = low;
  }

  segment(words: Uint32Array, at: number): number {
    return this.rows[words[at + wordSegment]] >>> 0;
  }

  sequence(words: Uint32Array, at: number): number {
    return Math.floor(this.rows[words[at + wordSegment]] / two32) * two32 + words[at + wordAccess];
  }

  /** Gives the two words their ordinary meaning. Call once for each used slot. */
  restore(words: Uint32Array, at: number): void {
    words[at + wordSegment] = this.segment(words, at);
    words[at + wordAccess] = 0;
  }
}
