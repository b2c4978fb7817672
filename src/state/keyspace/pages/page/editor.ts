/**
 * Changes the slots and the heap of single pages. A removed element leaves a hole in the heap and a
 * free slot. Both are filled with zeros, because the whole page is stored. A page is packed when a
 * quarter of it is unused, or before it would have to be split.
 * @module
 */
import { assert } from "../../../../base/assert.ts";
import { copyBytes } from "../../../../base/bytes.ts";
import type { PageStore } from "../ports.ts";
import { PageCopy } from "./copy.ts";
import {
  capacityOffset,
  countOffset,
  elementEnd,
  headerBytes,
  heapOffsetAt,
  holesOffset,
  levelOffset,
  listSlotBytes,
  prefixOffsetOf,
  putHeapOffset,
  single,
  slotBytesOf,
  slotsMax,
} from "./layout.ts";

/** The value that `insertSlot` returns if the page is full. */
export const noRoom = -1;
const holesMax = 0xffff;
const spareSlotsMin = 4;
/** A page with fewer unused bytes than this is compacted only to avoid a split. */
const unusedBytesMin = 64;

/**
 * The sizes in bytes at which pages are split, and at which keys and values move to overflow pages.
 */
export interface PageLimits {
  readonly leafBytesMax: number;
  readonly innerBytesMax: number;
  /** Maximum length of an inline key or value. Two of this length fit into a leaf. */
  readonly fieldBytesMax: number;
  /** Maximum length of an inline separator. At least four of this length fit into an inner page. */
  readonly separatorBytesMax: number;
}

export class PageEditor {
  readonly store: PageStore;
  readonly limits: PageLimits;
  /** The old contents of a page that is being rewritten. */
  readonly copy = new PageCopy();
  private readonly joined = new PageCopy();
  /** The heap size of the page that `begin` and `append` are writing, in bytes. */
  private heapUsed = 0;

  constructor(store: PageStore, limits: PageLimits) {
    this.store = store;
    this.limits = limits;
  }

  private bytesMaxOf(kind: number, level: number): number {
    if ((kind & single) !== 0) return Infinity;
    return level > 0 ? this.limits.innerBytesMax : this.limits.leafBytesMax;
  }

  /** Creates an empty page. @returns its id. */
  create(page: number, kind: number, level: number): number {
    const id = this.store.create(page, headerBytes);
    this.clear(id, kind, level);
    return id;
  }

  /** Clears a page. The caller must already have announced the change. */
  clear(id: number, kind: number, level: number): void {
    const { store } = this;
    store.resize(id, headerBytes);
    store.open(id);
    store.buffer.fill(0, store.start, store.start + headerBytes);
    store.buffer[store.start] = kind;
    store.buffer[store.start + levelOffset] = level;
  }

  /** True if an element of `bytes` heap bytes fits, including its slot. */
  hasRoom(id: number, bytes: number): boolean {
    const { store } = this;
    store.open(id);
    const { buffer, view, start, length } = store;
    const kind = buffer[start];
    const level = buffer[start + levelOffset];
    const hasSlot = view.getUint16(start + countOffset) < view.getUint16(start + capacityOffset);
    const needed = length + bytes + (hasSlot ? 0 : slotBytesOf(kind, level));
    return needed <= this.bytesMaxOf(kind, level);
  }

  /**
   * Adds a slot before slot `index`, for an element of `bytes` heap bytes. The page is left open.
   * @param prefix - First bytes of the key; ignored in lists.
   * @returns the offset in the store's buffer at which the caller writes the element, or `noRoom`.
   */
  insertSlot(id: number, index: number, prefix: number, bytes: number): number {
    const { store } = this;
    store.open(id);
    const { length } = store;
    const kind = store.buffer[store.start];
    const level = store.buffer[store.start + levelOffset];
    const slotBytes = slotBytesOf(kind, level);
    const count = store.view.getUint16(store.start + countOffset);
    const capacity = store.view.getUint16(store.start + capacityOffset);
    const room = this.bytesMaxOf(kind, level) - length - bytes;
    if (room < (count < capacity ? 0 : slotBytes)) return noRoom;
    let added = 0;
    if (count === capacity) {
      assert(count < slotsMax, "a page has too many elements");
      const wanted = Math.max(spareSlotsMin, capacity >> 3);
      added = Math.min(wanted, Math.floor(room / slotBytes), slotsMax - capacity);
    }
    store.beforeUpdate(id);
    store.resize(id, length + bytes + added * slotBytes);
    store.open(id);
    const { buffer, view, start } = store;
    const slots = start + headerBytes;
    const slot = slots + index * slotBytes;
    let heap = slots + capacity * slotBytes;
    if (added > 0) {
      const moved = heap + added * slotBytes;
      moveBytes(buffer, moved, heap, start + length);
      // New memory may hold old data of other keys, which must not leak into this record.
      buffer.fill(0, heap, moved);
      heap = moved;
      view.setUint16(start + capacityOffset, capacity + added);
    }
    moveBytes(buffer, slot + slotBytes, slot, slots + count * slotBytes);
    view.setUint16(start + countOffset, count + 1);
    const end = start + length + added * slotBytes;
    putHeapOffset(view, slot, kind, end - heap);
    if (slotBytes > listSlotBytes) view.setInt32(slot + prefixOffsetOf(kind), prefix);
    return end;
  }

  /** Removes `number` slots and their elements. */
  removeSlots(id: number, index: number, number: number): void {
    const { store } = this;
    store.beforeUpdate(id);
    if (number === 1) {
      this.removeSlot(id, index);
      return;
    }
    const { copy } = this;
    copy.load(store, id);
    const end = index + number;
    const bytes = copy.heapBytes(0, index) + copy.heapBytes(end, copy.count);
    this.begin(id, copy, copy.count - number, bytes);
    this.append(id, copy, 0, index);
    this.append(id, copy, end, copy.count);
  }

  /** Removes arbitrary slots and their elements from a page. @param slots - In ascending order. */
  removeEach(id: number, slots: readonly number[]): void {
    const { copy, store } = this;
    store.beforeUpdate(id);
    copy.load(store, id);
    let bytes = copy.heapBytes(0, copy.count);
    for (const slot of slots) bytes -= copy.heapBytes(slot, slot + 1);
    this.begin(id, copy, copy.count - slots.length, bytes);
    let from = 0;
    for (const slot of slots) {
      if (slot > from) this.append(id, copy, from, slot);
      from = slot + 1;
    }
    this.append(id, copy, from, copy.count);
  }

  private removeSlot(id: number, index: number): void {
    const { store } = this;
    store.open(id);
    const { buffer, view, start, length } = store;
    const kind = buffer[start];
    const level = buffer[start + levelOffset];
    const slotBytes = slotBytesOf(kind, level);
    const count = view.getUint16(start + countOffset);
    const slots = start + headerBytes;
    const slot = slots + index * slotBytes;
    const capacity = view.getUint16(start + capacityOffset);
    const at = slots + capacity * slotBytes + heapOffsetAt(view, slot, kind);
    const end = elementEnd(buffer, at, kind, level);
    moveBytes(buffer, slot, slot + slotBytes, slots + count * slotBytes);
    clearBytes(buffer, slots + (count - 1) * slotBytes, slots + count * slotBytes);
    clearBytes(buffer, at, end);
    view.setUint16(start + countOffset, count - 1);
    let holes = view.getUint16(start + holesOffset);
    if (end === start + length) store.resize(id, length - (end - at));
    else {
      holes += end - at;
      view.setUint16(start + holesOffset, Math.min(holes, holesMax));
    }
    const unused = holes + (capacity - count + 1) * slotBytes;
    if (unused >= unusedBytesMin && (unused * 4 >= length || holes > holesMax)) this.pack(id);
  }

  /** The size of a page's holes and free slots. The page is left open. */
  unusedBytes(id: number): number {
    const { store } = this;
    store.open(id);
    const { buffer, view, start } = store;
    const slotBytes = slotBytesOf(buffer[start], buffer[start + levelOffset]);
    const free = view.getUint16(start + capacityOffset) - view.getUint16(start + countOffset);
    return view.getUint16(start + holesOffset) + free * slotBytes;
  }

  /** Compacts a page if at least an eighth of it is unused. @returns true if it was compacted. */
  packForInsert(id: number): boolean {
    const { store } = this;
    const unused = this.unusedBytes(id);
    if (unused === 0 || unused * 8 < store.length) return false;
    store.beforeUpdate(id);
    this.pack(id);
    return true;
  }

  private pack(id: number): void {
    const { copy } = this;
    copy.load(this.store, id);
    this.write(id, copy, 0, copy.count);
  }

  /** Replaces the contents of a page with slots [from, to) of a copy. */
  write(id: number, source: PageCopy, from: number, to: number): void {
    this.begin(id, source, to - from, source.heapBytes(from, to));
    this.append(id, source, from, to);
  }

  /** Appends the elements of page `other` to page `id`. */
  join(id: number, other: number): void {
    const { copy, joined, store } = this;
    copy.load(store, id);
    joined.load(store, other);
    const bytes = copy.heapBytes(0, copy.count) + joined.heapBytes(0, joined.count);
    store.beforeUpdate(id);
    this.begin(id, copy, copy.count + joined.count, bytes);
    this.append(id, copy, 0, copy.count);
    this.append(id, joined, 0, joined.count);
  }

  /**
   * Reserves space for `count` more elements of `bytes` heap bytes. The caller must add each of
   * them with `appendSlot`, without opening another page in between.
   */
  extend(id: number, count: number, bytes: number): void {
    const { copy, store } = this;
    copy.load(store, id);
    store.beforeUpdate(id);
    this.begin(id, copy, copy.count + count, copy.heapBytes(0, copy.count) + bytes);
    this.append(id, copy, 0, copy.count);
  }

  /** Like `insertSlot`, but adds the slot at the end of the page that was just extended. */
  appendSlot(prefix: number, bytes: number): number {
    const { kind, slotBytes } = this.copy;
    const { view, start } = this.store;
    const count = view.getUint16(start + countOffset);
    const slot = start + headerBytes + count * slotBytes;
    const heap = start + headerBytes + view.getUint16(start + capacityOffset) * slotBytes;
    view.setUint16(start + countOffset, count + 1);
    putHeapOffset(view, slot, kind, this.heapUsed);
    if (slotBytes > listSlotBytes) view.setInt32(slot + prefixOffsetOf(kind), prefix);
    this.heapUsed += bytes;
    return heap + this.heapUsed - bytes;
  }

  /**
   * Clears a page in preparation for `count` elements of `bytes` heap bytes, which `append` writes.
   * The kind and level are taken from `like`. The caller must already have announced the change.
   */
  private begin(id: number, like: PageCopy, count: number, bytes: number): void {
    const { store } = this;
    store.resize(id, headerBytes + count * like.slotBytes + bytes);
    store.open(id);
    const { buffer, view, start } = store;
    buffer[start] = like.kind;
    buffer[start + levelOffset] = like.level;
    view.setUint16(start + countOffset, 0);
    view.setUint16(start + capacityOffset, count);
    view.setUint16(start + holesOffset, 0);
    this.heapUsed = 0;
  }

  /** Appends slots [from, to) of a copy to the page started by `begin`. */
  private append(id: number, source: PageCopy, from: number, to: number): void {
    const { store } = this;
    const { kind, level, slotBytes } = source;
    store.open(id);
    const { buffer, view, start } = store;
    const count = view.getUint16(start + countOffset);
    const heap = start + headerBytes + view.getUint16(start + capacityOffset) * slotBytes;
    let slot = start + headerBytes + count * slotBytes;
    let used = this.heapUsed;
    for (let index = from; index < to; index++, slot += slotBytes) {
      const old = source.slotAt(index);
      const at = source.elementAt(index);
      const end = elementEnd(source.buffer, at, kind, level);
      copyBytes(buffer, slot, source.buffer, old, old + slotBytes);
      putHeapOffset(view, slot, kind, used);
      copyBytes(buffer, heap + used, source.buffer, at, end);
      used += end - at;
    }
    view.setUint16(start + countOffset, count + to - from);
    this.heapUsed = used;
  }
}

/** Up to this length, a loop in JavaScript is faster than `copyWithin` and `fill`. */
const shortMove = 16;

function clearBytes(buffer: Buffer, start: number, end: number): void {
  if (end - start > shortMove) buffer.fill(0, start, end);
  else for (let n = start; n < end; n++) buffer[n] = 0;
}

/** Moves buffer[start, end) to buffer[to]. The ranges may overlap. */
function moveBytes(buffer: Buffer, to: number, start: number, end: number): void {
  if (end - start > shortMove) buffer.copyWithin(to, start, end);
  else if (to < start) for (let n = start, m = to; n < end; n++, m++) buffer[m] = buffer[n];
  else for (let n = end - 1, m = to + end - start - 1; n >= start; n--, m--) buffer[m] = buffer[n];
}
