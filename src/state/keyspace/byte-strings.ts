/**
 * Sequences of byte strings with scores, from which a collection is built in one step. An element
 * is a range of a shared buffer, because a Buffer or a string for each element costs more than the
 * rest of such a command.
 * @module
 */
import { ValueSize } from "./budget.ts";
import type { HashSecret } from "./pages/hash.ts";
import { hashOf, NumberKey } from "./pages/order.ts";
import type { Field } from "./pages/page/element.ts";
import { compareBytes } from "./pages/page/layout.ts";
import { sortedIndexes } from "./pages/sorting.ts";

const sortKey = new NumberKey();

/** The numbers with these indexes. */
export function pick(numbers: readonly number[], indexes: ArrayLike<number>): number[] {
  const picked = numbers.slice(0, indexes.length);
  for (let n = 0; n < indexes.length; n++) picked[n] = numbers[indexes[n]];
  return picked;
}

/** Element `n` is `bufferOf(n)[starts[n], ends[n])`. */
export abstract class ByteStrings {
  starts: number[] = [];
  ends: number[] = [];
  scores: number[] = [];

  abstract bufferOf(n: number): Buffer;

  get length(): number {
    return this.starts.length;
  }

  lengthOf(n: number): number {
    return this.ends[n] - this.starts[n];
  }

  /** A view of element `n`. */
  at(n: number): Buffer {
    return this.bufferOf(n).subarray(this.starts[n], this.ends[n]);
  }

  /** Views of the elements [from, to). */
  toBuffers(from = 0, to = this.length): Buffer[] {
    return Array.from({ length: to - from }, (_, n) => this.at(from + n));
  }

  /**
   * Views of the elements with these indexes. Collecting them in loops of their own is faster than
   * following the indexes later, because the CPU then overlaps its cache misses.
   */
  select(indexes: Int32Array): Slices {
    const buffers = new Array<Buffer>(indexes.length);
    for (let n = 0; n < indexes.length; n++) buffers[n] = this.bufferOf(indexes[n]);
    const selected = new Slices(buffers);
    selected.starts = pick(this.starts, indexes);
    selected.ends = pick(this.ends, indexes);
    if (this.scores.length > 0) selected.scores = pick(this.scores, indexes);
    return selected;
  }

  /** Makes `field` a view of element `n`. */
  showIn(field: Field, n: number): void {
    field.set(this.bufferOf(n), this.starts[n], this.ends[n]);
  }

  /** The cost of a collection with these elements. @param trees - 2 for a sorted set. */
  sizeIn(trees: 1 | 2): ValueSize {
    const size = new ValueSize();
    for (let n = 0; n < this.length; n++) size.add(this.lengthOf(n), trees);
    return size;
  }

  /** Compares the bytes of two elements. */
  readonly compare = (one: number, other: number): number => {
    const { starts, ends } = this;
    const first = this.bufferOf(one);
    const second = this.bufferOf(other);
    return compareBytes(first, starts[one], ends[one], second, starts[other], ends[other]);
  };

  /** The indexes in sorted set order: by score, then by bytes. */
  scoreOrder(): Int32Array {
    const { scores, compare } = this;
    const prefixes = new Int32Array(scores.length);
    for (let n = 0; n < scores.length; n++) {
      sortKey.setScore(scores[n]);
      prefixes[n] = sortKey.prefix;
    }
    return sortedIndexes(
      prefixes,
      (one, other) => scores[one] - scores[other] || compare(one, other),
    );
  }

  /** The indexes in the order of a tree with hashes, and the hashes in that order. */
  hashOrder(secret: HashSecret): { hashes: Int32Array; order: Int32Array } {
    const { starts, ends } = this;
    const hashes = new Int32Array(starts.length);
    for (let n = 0; n < starts.length; n++)
      hashes[n] = hashOf(secret, this.bufferOf(n), starts[n], ends[n]);
    const order = sortedIndexes(hashes, this.compare);
    return { hashes: order.map((n) => hashes[n]), order };
  }

  /** @param secret - Does not affect the result. It keeps clients from making the check slow. */
  areDistinct(secret: HashSecret): boolean {
    const { hashes, order } = this.hashOrder(secret);
    for (let at = 1; at < order.length; at++)
      if (hashes[at - 1] === hashes[at] && this.compare(order[at - 1], order[at]) === 0)
        return false;
    return true;
  }
}

/** Byte strings that stay in their buffers, which must not change afterwards. */
export class Slices extends ByteStrings {
  private readonly buffers: Buffer[];

  /** @param buffers - If there are any, the caller sets `starts` and `ends`. */
  constructor(buffers: Buffer[] = []) {
    super();
    this.buffers = buffers;
  }

  static of(buffers: readonly Buffer[]): Slices {
    const slices = new Slices();
    for (const buffer of buffers) slices.add(buffer);
    return slices;
  }

  /** The first `count` pieces of a buffer, each `width` bytes long. */
  static ofWidth(buffer: Buffer, width: number, count: number): Slices {
    const slices = new Slices();
    for (let n = 0; n < count; n++) slices.add(buffer, n * width, (n + 1) * width);
    return slices;
  }

  bufferOf(n: number): Buffer {
    return this.buffers[n];
  }

  /** Appends `buffer[start, end)`. The caller appends to `scores` if it needs them. */
  add(buffer: Buffer, start = 0, end = buffer.length): void {
    this.buffers.push(buffer);
    this.starts.push(start);
    this.ends.push(end);
  }

  /** Appends element `n` of another sequence. */
  addFrom(other: ByteStrings, n: number): void {
    this.add(other.bufferOf(n), other.starts[n], other.ends[n]);
  }

  /** Every second element, starting with element `first`. */
  everySecond(first: 0 | 1): Slices {
    const some = new Slices();
    for (let n: number = first; n < this.length; n += 2) some.addFrom(this, n);
    return some;
  }
}
