/**
 * Sequences of byte strings with scores, from which a collection is built in one step. An element
 * is a range of a shared buffer, because a Buffer or a string for each element costs more than the
 * rest of such a command.
 * @module
 */
import { price, storedBytes, ValueSize } from "./budget.ts";
import type { HashSecret } from "./pages/hash.ts";
import { hashOf, scoreKeys } from "./pages/order.ts";
import type { Field } from "./pages/page/element.ts";
import { compareBytes } from "./pages/page/layout.ts";
import { nextTie, sortedIndexes } from "./pages/sorting.ts";

const noBytes: Buffer = Buffer.alloc(0);

/**
 * An empty array that already has V8's representation for such items. A change of representation
 * would discard the compiled loops that fill and read it.
 */
const emptyLike = <Item>(sample: Item): Item[] => Array.of(sample).slice(1);

interface HashOrder {
  readonly hashes: Int32Array;
  readonly order: Int32Array;
}

function sumOf({ starts, ends }: ByteStrings): number {
  let bytes = 0;
  for (let n = 0; n < starts.length; n++) bytes += ends[n] - starts[n];
  return bytes;
}

function hashesOf(strings: ByteStrings, secret: HashSecret): Int32Array {
  const { starts, ends } = strings;
  const hashes = new Int32Array(starts.length);
  for (let n = 0; n < starts.length; n++)
    hashes[n] = hashOf(secret, strings.bufferOf(n), starts[n], ends[n]);
  return hashes;
}

/** Element `n` is `bufferOf(n)[starts[n], ends[n])`. */
export abstract class ByteStrings {
  starts: number[] = [];
  ends: number[] = [];
  scores: number[] = emptyLike(0.5);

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

  /** Makes `field` a view of element `n`. */
  showIn(field: Field, n: number): void {
    field.set(this.bufferOf(n), this.starts[n], this.ends[n]);
  }

  /** The sum of `storedBytes` of all elements. @param values - Belong to the elements. */
  storedBytes(values: ByteStrings | null = null): number {
    let bytes = 0;
    for (let n = 0; n < this.length; n++)
      bytes += storedBytes(this.lengthOf(n) + (values === null ? 0 : values.lengthOf(n)));
    return bytes;
  }

  /** The cost of a collection with these elements. @param trees - 2 for a sorted set. */
  sizeIn(trees: 1 | 2): ValueSize {
    const size = new ValueSize();
    size.units = trees * (this.length * price.change + sumOf(this) * price.examinedByte);
    size.bytes = trees * this.storedBytes();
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
  scoreOrder(prefixes = scoreKeys(this.scores).prefixes): Int32Array {
    const { scores, compare } = this;
    return sortedIndexes(
      prefixes,
      (one, other) => scores[one] - scores[other] || compare(one, other),
    );
  }

  /** The hash of each element, and the indexes in the order of a tree with these hashes. */
  hashOrder(secret: HashSecret): HashOrder {
    const hashes = hashesOf(this, secret);
    return { hashes, order: sortedIndexes(hashes, this.compare) };
  }
}

/** Byte strings that stay in their buffers, which must not change afterwards. */
export class Slices extends ByteStrings {
  private readonly buffers: Buffer[] = emptyLike(noBytes);
  /** Kept by `areDistinct`, because `fill` needs the same order. */
  private checked: { readonly secret: HashSecret; readonly result: HashOrder } | null = null;

  static of(buffers: readonly Buffer[]): Slices {
    const slices = new Slices();
    for (const buffer of buffers) slices.add(buffer);
    return slices;
  }

  /**
   * No element may be added afterwards.
   * @param secret - Does not affect the result. It keeps clients from making the check slow.
   */
  areDistinct(secret: HashSecret): boolean {
    const result = super.hashOrder(secret);
    const { hashes, order } = result;
    this.checked = { secret, result };
    for (
      let at = nextTie(hashes, order, 0);
      at + 1 < order.length;
      at = nextTie(hashes, order, at + 1)
    )
      if (this.compare(order[at], order[at + 1]) === 0) return false;
    return true;
  }

  override hashOrder(secret: HashSecret): HashOrder {
    return this.checked?.secret === secret ? this.checked.result : super.hashOrder(secret);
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
