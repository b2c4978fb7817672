/**
 * Many byte strings, identified by small numbers, outside the JavaScript heap. Each one is stored
 * as a list of words whose first word is its length in bytes.
 * @module
 */
import type { BlockAllocator } from "./block-allocator.ts";
import { IntLists } from "./int-lists.ts";

export class ByteStrings {
  private readonly lists: IntLists;

  constructor(blocks: BlockAllocator) {
    this.lists = new IntLists(blocks);
  }

  has(id: number): boolean {
    return this.lists.length(id) > 0;
  }

  /** String `id` is `buffer(id)[start(id), end(id))`. It must exist. */
  buffer(id: number): Buffer {
    return this.lists.pageBytes(id);
  }

  start(id: number): number {
    return 4 * (this.lists.start(id) + 1);
  }

  end(id: number): number {
    return this.start(id) + this.lists.page(id)[this.lists.start(id)];
  }

  /** See `IntLists.prefetch`. */
  prefetch(ids: ArrayLike<number>): void {
    this.lists.prefetch(ids);
  }

  /** A view that is valid until the string changes. */
  bytes(id: number): Buffer {
    return this.buffer(id).subarray(this.start(id), this.end(id));
  }

  /** The string with one character per byte. */
  text(id: number): string {
    return this.buffer(id).toString("latin1", this.start(id), this.end(id));
  }

  equalsText(id: number, text: string): boolean {
    const buffer = this.buffer(id);
    const start = this.start(id);
    if (this.end(id) - start !== text.length) return false;
    for (let at = 0; at < text.length; at++)
      if (buffer[start + at] !== text.charCodeAt(at)) return false;
    return true;
  }

  set(id: number, source: Buffer, start: number, end: number): void {
    const target = this.reserve(id, end - start);
    for (let from = start, to = this.start(id); from < end; from++) target[to++] = source[from];
  }

  /** @param text - One character per byte. */
  setText(id: number, text: string): void {
    const target = this.reserve(id, text.length);
    for (let from = 0, to = this.start(id); from < text.length; from++)
      target[to++] = text.charCodeAt(from);
  }

  delete(id: number): void {
    this.lists.resize(id, 0);
  }

  private reserve(id: number, length: number): Buffer {
    const { lists } = this;
    lists.resize(id, 1 + ((length + 3) >> 2));
    lists.page(id)[lists.start(id)] = length;
    return lists.pageBytes(id);
  }
}
