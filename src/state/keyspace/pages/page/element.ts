/**
 * Positions of an element's key and value. Long ones have a page of their own, which is loaded when
 * the bytes are requested: HKEYS must not load the values, nor HSTRLEN.
 * @module
 */
import type { PageStore } from "../ports.ts";
import {
  capacityOffset,
  fieldEnd,
  getU48,
  headerBytes,
  heapOffsetAt,
  isReference,
  keyed,
  prefixOffsetOf,
  referenceBytes,
  slotBytesOf,
  valued,
} from "./layout.ts";
import { openOverflow, overflowHeaderBytes } from "./overflow.ts";

const none: Buffer = Buffer.alloc(0);

/** A key or a value: `buffer[start, end)`. Valid until the collection changes. */
export class Field {
  private readonly store: PageStore;
  /** The overflow page whose contents have not been loaded yet, or 0. */
  page = 0;
  /** Offset of the reference to that page. */
  referenceAt = 0;
  private memory = none;
  private from = 0;
  /** The length in bytes. Never loads a page. */
  length = 0;

  constructor(store: PageStore) {
    this.store = store;
  }

  get buffer(): Buffer {
    if (this.page !== 0) this.load();
    return this.memory;
  }

  get start(): number {
    if (this.page !== 0) this.load();
    return this.from;
  }

  get end(): number {
    return this.start + this.length;
  }

  set(buffer: Buffer, start: number, end: number): void {
    this.page = 0;
    this.memory = buffer;
    this.from = start;
    this.length = end - start;
  }

  /** Reads the position from a heap. @returns the offset after the field. */
  read(buffer: Buffer, view: DataView, at: number): number {
    const first = buffer[at];
    if (first < 128) {
      this.set(buffer, at + 1, at + 1 + first);
      return at + 1 + first;
    }
    if (isReference(buffer, at)) {
      this.referenceAt = at;
      this.page = getU48(view, at + 2);
      this.length = view.getUint32(at + 8);
      return at + referenceBytes;
    }
    const start = at + 2;
    const end = start + (((first & 127) << 8) | buffer[at + 1]);
    this.set(buffer, start, end);
    return end;
  }

  private load(): void {
    const { store, length } = this;
    openOverflow(store, this.page, length);
    this.set(store.buffer, store.start + overflowHeaderBytes, store.start + store.length);
  }
}

/** One element. The trees reuse this object, so copy anything that must outlive the next call. */
export class Element {
  /** The first 4 bytes of the sort key (see order.ts). Always 0 in lists. */
  prefix = 0;
  /** Rest of the sort key. Empty in lists. */
  readonly key: Field;
  /** Empty in sets. */
  readonly value: Field;

  constructor(store: PageStore) {
    this.key = new Field(store);
    this.value = new Field(store);
  }

  /** Turns this into a list element. */
  setItem(buffer: Buffer, start: number, end: number): void {
    this.prefix = 0;
    this.key.set(none, 0, 0);
    this.value.set(buffer, start, end);
  }

  /** Reads slot `index` of the leaf at buffer[page]. */
  read(buffer: Buffer, view: DataView, page: number, index: number): void {
    const kind = buffer[page];
    const slotBytes = slotBytesOf(kind, 0);
    const slot = page + headerBytes + index * slotBytes;
    const heap = page + headerBytes + view.getUint16(page + capacityOffset) * slotBytes;
    let at = heap + heapOffsetAt(view, slot, kind);
    if ((kind & keyed) !== 0) {
      this.prefix = view.getInt32(slot + prefixOffsetOf(kind));
      at = this.key.read(buffer, view, at);
    } else this.key.set(none, 0, 0);
    if ((kind & valued) !== 0) this.value.read(buffer, view, at);
    else this.value.set(none, 0, 0);
  }
}

/**
 * The total length of the keys and values in `count` slots of the leaf at buffer[page].
 * @returns -1 if one of them has a page of its own.
 */
export function inlineContentBytes(
  buffer: Buffer,
  view: DataView,
  page: number,
  from: number,
  count: number,
): number {
  const kind = buffer[page];
  const slotBytes = slotBytesOf(kind, 0);
  const fields = (kind & (keyed | valued)) === (keyed | valued) ? 2 : 1;
  const heap = page + headerBytes + view.getUint16(page + capacityOffset) * slotBytes;
  let bytes = 0;
  for (let slot = from; slot < from + count; slot++) {
    let at = heap + heapOffsetAt(view, page + headerBytes + slot * slotBytes, kind);
    for (let field = 0; field < fields; field++) {
      if (isReference(buffer, at)) return -1;
      const end = fieldEnd(buffer, at);
      bytes += end - at - (buffer[at] < 128 ? 1 : 2);
      at = end;
    }
  }
  return bytes;
}
