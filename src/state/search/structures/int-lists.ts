/**
 * Many resizable lists of 32-bit integers, identified by small numbers, without one JavaScript
 * object per list. Every list is initially empty. Resizing a list may move it, which invalidates
 * its `page` and `start`.
 * @module
 */
import { assert } from "../../../base/assert.ts";
import { type BlockAllocator, capacityOf, sizeClassOf } from "./block-allocator.ts";

/** Each list is described by three words: its page, its offset and size class, and its length. */
const headerWords = 3;
const offsetBits = 16;
const offsetMask = (1 << offsetBits) - 1;
const noWords = new Int32Array(0);
/** Keeps the compiler from removing the loads of `prefetch`. */
const prefetched = new Int32Array(1);

export class IntLists {
  private readonly blocks: BlockAllocator;
  private headers = noWords;

  constructor(blocks: BlockAllocator) {
    this.blocks = blocks;
  }

  length(list: number): number {
    const at = list * headerWords;
    return at < this.headers.length - 2 ? this.headers[at + 2] : 0;
  }

  /** The array that contains a list which is not empty. */
  page(list: number): Int32Array {
    return this.blocks.words[this.headers[list * headerWords]];
  }

  /** The same memory as `page`, as bytes. */
  pageBytes(list: number): Buffer {
    return this.blocks.bytes[this.headers[list * headerWords]];
  }

  /** The position of a list's first element in its `page`. */
  start(list: number): number {
    return this.headers[list * headerWords + 1] & offsetMask;
  }

  /**
   * Loads the ends of several lists into the CPU's cache. The loops are so short that their cache
   * misses overlap, instead of occurring one after another. Negative ids are ignored.
   */
  prefetch(lists: ArrayLike<number>): void {
    let sum = 0;
    for (let n = 0; n < lists.length; n++) if (lists[n] >= 0) sum ^= this.length(lists[n]);
    for (let n = 0; n < lists.length; n++) {
      const list = lists[n];
      const length = list < 0 ? 0 : this.length(list);
      if (length > 0) sum ^= this.page(list)[this.start(list) + length - 1];
    }
    prefetched[0] = sum;
  }

  /** Returns a view of the elements. */
  view(list: number): Int32Array {
    const length = this.length(list);
    if (length === 0) return noWords;
    const start = this.start(list);
    return this.page(list).subarray(start, start + length);
  }

  set(list: number, elements: ArrayLike<number>): void {
    this.resize(list, elements.length);
    if (elements.length === 0) return;
    const page = this.page(list);
    const start = this.start(list);
    for (let n = 0; n < elements.length; n++) page[start + n] = elements[n];
  }

  push(list: number, element: number): void {
    const length = this.length(list);
    this.resize(list, length + 1);
    this.page(list)[this.start(list) + length] = element;
  }

  /** @returns the position of the pair in the list. */
  pushPair(list: number, first: number, second: number): number {
    const length = this.length(list);
    this.resize(list, length + 2);
    const page = this.page(list);
    const at = this.start(list) + length;
    page[at] = first;
    page[at + 1] = second;
    return length;
  }

  /** Keeps the existing elements that fit. The values of new elements are undefined. */
  resize(list: number, length: number): void {
    assert(list >= 0 && length >= 0, "a list has a negative id or length");
    const oldLength = this.length(list);
    if (length === oldLength) return;
    const at = list * headerWords;
    if (at + headerWords > this.headers.length)
      this.headers = this.blocks.meter.grow(this.headers, at + headerWords);
    const capacity = oldLength === 0 ? 0 : capacityOf(this.headers[at + 1] >> offsetBits);
    // A list shrinks late, so that adding and removing one element does not copy it each time.
    if (length > capacity || length <= capacity / 4) this.move(at, oldLength, length);
    this.headers[at + 2] = length;
  }

  private move(at: number, oldLength: number, length: number): void {
    const { blocks, headers } = this;
    const oldPage = headers[at];
    const oldStart = headers[at + 1] & offsetMask;
    const oldClass = headers[at + 1] >> offsetBits;
    if (length > 0) {
      const sizeClass = sizeClassOf(length);
      blocks.allocate(sizeClass);
      const from = blocks.words[oldPage];
      const to = blocks.words[blocks.page];
      const { offset } = blocks;
      for (let n = Math.min(oldLength, length) - 1; n >= 0; n--)
        to[offset + n] = from[oldStart + n];
      headers[at] = blocks.page;
      headers[at + 1] = offset | (sizeClass << offsetBits);
    }
    if (oldLength > 0) blocks.free(oldPage, oldStart, oldClass);
  }
}
