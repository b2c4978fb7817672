/**
 * A counted B+ tree of a collection. Trees of hashes, sets and sorted sets are ordered by key
 * (order.ts), lists by position. A small tree is a single page inside the collection's root.
 *
 * Call `find` or `at` to go to an element, and `element` to read it. Positions, views and elements
 * are valid until the collection changes. The bytes that a caller passes must not be in a page of
 * the same collection.
 * @module
 */
import { assert } from "../../../../base/assert.ts";
import { copyBytes } from "../../../../base/bytes.ts";
import { isStrongroomError } from "../../../../base/errors.ts";
import { noRoom } from "../page/editor.ts";
import { Element, type Field, inlineContentBytes } from "../page/element.ts";
import {
  childCountOffset,
  countOffset,
  fieldBytes,
  fieldBytesMax,
  headerBytes,
  innerSlotBytes,
  keyed,
  putLength,
  putReference,
  referenceBytes,
  valued,
} from "../page/layout.ts";
import { editOverflow } from "../page/overflow.ts";
import { appendRows, type Rows, readRow } from "../page/rows.ts";
import { shrink } from "./merge.ts";
import { renewSeparator } from "./separators.ts";
import { split } from "./split.ts";
import { TreeState } from "./state.ts";

const none = Buffer.alloc(0);

/**
 * A walk that hits the disk reads ahead by this many elements, plus a multiple of the distance
 * covered.
 */
const aheadMin = 32;
const aheadFactor = 8;
/** The read-ahead stops after this many pages that are on disk. */
const missesMax = 8192;

const isCold = (error: unknown): boolean => isStrongroomError(error, "STORE_RECORD_COLD");

/** Return false to end the walk. Other collections may be used and changed during the call. */
type Visitor = (element: Element) => unknown;

/**
 * Lets a walk pass over elements without decoding them. It receives the leaf at `buffer[page]`, the
 * next slot, and the number of slots that the walk has left in this leaf.
 * @returns the number of slots to skip.
 */
export type Skipper = (
  buffer: Buffer,
  view: DataView,
  page: number,
  slot: number,
  slots: number,
) => number;

const skipAll: Skipper = (_buffer, _view, _page, _slot, slots) => slots;

/**
 * Sets `element` to the element with this index. It may be called for the same index more than
 * once.
 */
export type ElementSource = (index: number, element: Element) => void;

export class Tree extends TreeState {
  private readonly found = new Element(this.collection.store);

  /** Id of the top page or of the root, or 0 for an empty tree without pages. */
  private get topId(): number {
    const { collection } = this;
    if (collection.isSinglePage) return collection.root;
    return this.top === 0 ? 0 : collection.store.find(this.top);
  }

  /**
   * Seeks to a key, or to the first element after it.
   * @param prefix - First 4 bytes of the sort key as a signed number. key[start, end) is the rest.
   * @returns whether the key exists.
   */
  find(prefix: number, key: Buffer, start: number, end: number): boolean {
    const nearby = this.path.toKeyNearby(prefix, key, start, end);
    if (nearby !== null) return nearby;
    const top = this.topId;
    return top !== 0 && this.path.toKey(top, prefix, key, start, end);
  }

  /** Position of the element that `find` stopped at: the number of elements before it. */
  get position(): number {
    return this.count === 0 ? 0 : this.path.position();
  }

  /** The element that `find` stopped at. It must exist. */
  get element(): Element {
    const { path, found } = this;
    const { store } = this.collection;
    store.open(path.leaf);
    found.read(store.buffer, store.view, store.start, path.slot);
    return found;
  }

  /** The element at a position, 0 ≤ position < count. */
  at(position: number): Element {
    assert(position >= 0 && position < this.count, "no element has this position");
    this.path.toPosition(this.topId, this.count, position, false);
    return this.element;
  }

  /**
   * Visits up to `count` elements in order, starting at a position. Values are loaded when the
   * visitor reads them.
   */
  walk(position: number, count: number, visit: Visitor, skip?: Skipper): void {
    this.walkLeaves(position, Math.min(count, this.count - position), 1, visit, skip);
  }

  /** Visits up to `count` elements in reverse order, starting at a position. */
  walkBack(position: number, count: number, visit: Visitor, skip?: Skipper): void {
    this.walkLeaves(position, Math.min(count, position + 1), -1, visit, skip);
  }

  /** Loads the leaves of up to `count` elements, starting at a position, without reading them. */
  loadLeaves(position: number, count: number): void {
    this.walk(position, count, () => true, skipAll);
  }

  private walkLeaves(
    position: number,
    count: number,
    step: 1 | -1,
    visit: Visitor,
    skip?: Skipper,
  ): void {
    if (count <= 0) return;
    assert(position >= 0 && position < this.count, "no element has this position");
    const { path, found } = this;
    const { store } = this.collection;
    const top = this.topId;
    let left = count;
    try {
      path.toPosition(top, this.count, position, false);
      do {
        store.open(path.leaf);
        const { buffer, view, start } = store;
        const end = step === 1 ? view.getUint16(start + countOffset) : -1;
        for (let slot = path.slot; slot !== end; slot += step) {
          if (skip !== undefined) {
            const skipped = skip(buffer, view, start, slot, Math.min(left, (end - slot) * step));
            left -= skipped;
            slot += skipped * step;
            if (left === 0) return;
            if (slot === end) break;
          }
          found.read(buffer, view, start, slot);
          if (visit(found) === false || --left === 0) return;
        }
      } while (step === 1 ? path.nextLeaf() : path.previousLeaf());
    } catch (error) {
      const visited = count - left;
      const ahead = Math.min(left, aheadMin + visited * aheadFactor);
      if (isCold(error)) this.walkOn(position + visited * step, ahead, step, visit);
      throw error;
    }
  }

  /**
   * Continues a walk past records that are on the disk, so that the store fetches them together.
   * The command has changed nothing and will run again, so the visitor may miss elements.
   */
  private walkOn(from: number, count: number, step: 1 | -1, visit: Visitor): void {
    const { path } = this;
    path.end();
    for (let at = from, misses = 0; (at - from) * step < count && misses < missesMax; at += step) {
      let element: Element | null = null;
      try {
        element = this.at(at);
        if (visit(element) === false) return;
      } catch (error) {
        if (!isCold(error)) throw error;
        misses++;
        if (element !== null) continue;
        at = step === 1 ? Math.max(at, path.triedEnd - 1) : Math.min(at, path.triedStart);
      }
    }
  }

  /**
   * Adds an element, or replaces the value of an existing one.
   * @returns whether the key is new.
   */
  set(
    prefix: number,
    key: Buffer,
    keyStart: number,
    keyEnd: number,
    value: Buffer = none,
    valueStart = 0,
    valueEnd = value.length,
  ): boolean {
    const exists = this.find(prefix, key, keyStart, keyEnd);
    const { wanted } = this;
    wanted.prefix = prefix;
    wanted.key.set(key, keyStart, keyEnd);
    wanted.value.set(value, valueStart, valueEnd);
    const change = exists ? "replace" : "insert";
    this.collection.observerOf(this)?.changing(change, this.position, wanted);
    if (!exists) this.insert();
    else if ((this.kind & valued) !== 0) this.replace();
    return !exists;
  }

  /**
   * Writes into the chunk of a string that `find` stopped at. It must have an overflow page. The
   * observer gets only these bytes, with their offset in the string as the prefix.
   */
  editFound(offset: number, bytes: Buffer): void {
    const { collection, path, wanted } = this;
    const { store } = collection;
    wanted.setItem(bytes, 0, bytes.length);
    wanted.prefix = this.element.prefix + offset;
    collection.observerOf(this)?.changing("replace", this.position, wanted);
    path.keepLeaf();
    const { value } = this.element;
    const added = offset + bytes.length - value.length;
    editOverflow(store, value, offset, bytes);
    if (added <= 0) return;
    store.beforeUpdate(path.leaf);
    store.open(path.leaf);
    putReference(store.view, value.referenceAt, value.page, value.length + added);
    collection.addContentBytes(added);
    collection.save(this);
  }

  /** Adds a copy of an element at the position of its key, or at the end of a list. */
  add({ prefix, key, value }: Element): void {
    const { buffer, start, end } = value;
    if ((this.kind & keyed) === 0) this.insertAt(this.count, buffer, start, end);
    else this.set(prefix, key.buffer, key.start, key.end, buffer, start, end);
  }

  /** Appends elements, a leaf at a time. Their keys must be in ascending order. */
  appendAll(rows: Rows): void {
    const { collection } = this;
    const element = new Element(collection.store);
    for (let next = 0; next < rows.prefixes.length;) {
      readRow(rows, next++, element);
      this.add(element);
      if (!collection.isSinglePage && collection.observerOf(this) === undefined)
        next = this.fillLeaf(rows, next);
    }
  }

  /**
   * Appends elements to the path's leaf until it is full or an element needs an overflow page.
   * @returns the index of the first element that was not appended.
   */
  private fillLeaf(rows: Rows, from: number): number {
    const { collection, path } = this;
    const { to, contentBytes } = appendRows(collection.editor, path.leaf, rows, from);
    if (to === from) return from;
    collection.addContentBytes(contentBytes);
    this.addToCounts(to - from);
    collection.save(this);
    return to;
  }

  /** Removes a key. @returns whether it existed. */
  remove(prefix: number, key: Buffer, start: number, end: number): boolean {
    if (!this.find(prefix, key, start, end)) return false;
    this.removeFound();
    return true;
  }

  /**
   * Removes the keys of `count` elements, a leaf at a time. The keys must be in ascending order.
   */
  removeAll(count: number, source: ElementSource): void {
    const { collection, path, wanted } = this;
    const { key } = wanted;
    for (let next = 0; next < count;) {
      source(next++, wanted);
      if (!this.find(wanted.prefix, key.buffer, key.start, key.end)) continue;
      const first = path.slot;
      const others: number[] = [];
      for (; next < count && collection.observerOf(this) === undefined; next++) {
        source(next, wanted);
        const exists = path.toKeyNearby(wanted.prefix, key.buffer, key.start, key.end);
        if (exists === null) break;
        if (exists) others.push(path.slot);
      }
      if (others.length > 0) {
        path.keepLeaf();
        for (const slot of others) this.release(slot, 1);
        collection.editor.removeEach(path.leaf, others);
        this.addToCounts(-others.length);
      }
      // The first key is removed last, because that repairs the separator and the size of the leaf.
      path.slots[path.depth] = first;
      this.removeFound();
    }
  }

  /** Removes the element that `find` or `at` stopped at. It must exist. */
  removeFound(): void {
    this.removeSlots(1);
  }

  /** Inserts a value into a list at a position between 0 and `count`. */
  insertAt(position: number, value: Buffer, start = 0, end = value.length): void {
    assert(position >= 0 && position <= this.count, "a position past the end of a list");
    this.wanted.setItem(value, start, end);
    this.collection.observerOf(this)?.changing("insert", position, this.wanted);
    this.seekPosition(position);
    this.insert(position);
  }

  /** Replaces the value at a position of a list. */
  replaceAt(position: number, value: Buffer, start = 0, end = value.length): void {
    this.at(position);
    this.wanted.setItem(value, start, end);
    this.collection.observerOf(this)?.changing("replace", position, this.wanted);
    this.replace(position);
  }

  /** Removes up to `count` elements, starting at a position. */
  removeAt(position: number, count = 1): void {
    for (let left = Math.min(count, this.count - position); left > 0;) {
      this.path.toPosition(this.topId, this.count, position, false);
      const { store } = this.collection;
      const inLeaf = store.view.getUint16(store.start + countOffset) - this.path.slot;
      const removed = Math.min(left, inLeaf);
      this.removeSlots(removed);
      left -= removed;
    }
  }

  private seekPosition(position: number): void {
    const top = this.topId;
    if (top !== 0) this.path.toPosition(top, this.count, position, true);
  }

  /** Inserts `wanted` at the slot to which the path leads. */
  private insert(position = 0): void {
    const { collection, path, wanted } = this;
    for (;;) {
      if (!collection.isSinglePage && this.top === 0) this.createTop();
      path.keepLeaf();
      if (this.write()) break;
      if (!collection.editor.packForInsert(path.leaf)) {
        if (collection.isSinglePage) collection.moveToPages();
        else split(this);
      }
      if ((this.kind & keyed) === 0) this.seekPosition(position);
      else this.find(wanted.prefix, wanted.key.buffer, wanted.key.start, wanted.key.end);
    }
    this.addToCounts(1);
    collection.save(this);
  }

  /** Creates the only page of an empty tree. */
  private createTop(): void {
    const { collection, kind, path } = this;
    this.top = collection.takePage();
    path.start(collection.editor.create(this.top, kind, 0));
  }

  private replace(position = 0): void {
    const { collection, path, wanted } = this;
    const { store } = collection;
    path.keepLeaf();
    const { value } = this.element;
    if (value.length === wanted.value.length && !this.isLong(value)) {
      store.beforeUpdate(path.leaf);
      copyBytes(
        value.buffer,
        value.start,
        wanted.value.buffer,
        wanted.value.start,
        wanted.value.end,
      );
      collection.save(this);
      return;
    }
    this.release(path.slot, 1);
    collection.editor.removeSlots(path.leaf, path.slot, 1);
    if (this.write()) {
      collection.save(this);
      return;
    }
    this.addToCounts(-1);
    this.insert(position);
  }

  private removeSlots(number: number): void {
    const { collection, path } = this;
    path.keepLeaf();
    this.reportRemoval(number);
    if (path.slot === 0 && !collection.isSinglePage) renewSeparator(this, number);
    this.release(path.slot, number);
    collection.editor.removeSlots(path.leaf, path.slot, number);
    this.addToCounts(-number);
    if (!collection.isSinglePage) shrink(this);
    collection.save(this);
  }

  private reportRemoval(number: number): void {
    const observer = this.collection.observerOf(this);
    if (observer === undefined) return;
    const { found, path, position } = this;
    const { store } = this.collection;
    for (let slot = path.slot; slot < path.slot + number; slot++) {
      store.open(path.leaf);
      found.read(store.buffer, store.view, store.start, slot);
      observer.changing("remove", position, found);
    }
  }

  /**
   * Deletes the overflow pages of `number` slots of the leaf, in preparation for removing the
   * slots.
   */
  private release(from: number, number: number): void {
    const { collection, found, path } = this;
    if (collection.isSinglePage) return;
    const { store } = collection;
    store.open(path.leaf);
    const { buffer, view, start } = store;
    const inlineBytes = inlineContentBytes(buffer, view, start, from, number);
    if (inlineBytes >= 0) {
      collection.addContentBytes(-inlineBytes);
      return;
    }
    for (let slot = from; slot < from + number; slot++) {
      found.read(buffer, view, start, slot);
      const { key, value } = found;
      collection.addContentBytes(-key.length - value.length);
      if (key.page !== 0) store.delete(key.page);
      if (value.page !== 0) store.delete(value.page);
    }
  }

  /** True if a key or value needs an overflow page. */
  private isLong(field: Field): boolean {
    const { collection } = this;
    return !collection.isSinglePage && field.length > collection.editor.limits.fieldBytesMax;
  }

  /** Writes `wanted` to a new slot of the leaf. @returns false if the leaf is full. */
  private write(): boolean {
    const { collection, path, wanted } = this;
    const at = collection.editor.insertSlot(path.leaf, path.slot, wanted.prefix, this.wantedBytes);
    if (at !== noRoom) this.putWanted(at);
    return at !== noRoom;
  }

  /** The heap space that `wanted` occupies in a leaf. */
  private get wantedBytes(): number {
    const { key, value } = this.wanted;
    const keyBytes = (this.kind & keyed) === 0 ? 0 : this.heapBytes(key);
    return keyBytes + ((this.kind & valued) === 0 ? 0 : this.heapBytes(value));
  }

  private heapBytes(field: Field): number {
    return this.isLong(field) ? referenceBytes : fieldBytes(field.length);
  }

  /** Writes `wanted` to the heap of the open leaf. */
  private putWanted(at: number): void {
    const { collection, kind } = this;
    const { key, value } = this.wanted;
    // Allocating overflow pages does not move the leaf.
    const { buffer, view } = collection.store;
    const next = (kind & keyed) === 0 ? at : this.putField(buffer, view, at, key);
    if ((kind & valued) !== 0) this.putField(buffer, view, next, value);
    collection.addContentBytes(key.length + value.length);
  }

  /** Writes a key or value to a heap. @returns the offset after it. */
  private putField(buffer: Buffer, view: DataView, at: number, field: Field): number {
    const { length } = field;
    if (this.isLong(field)) {
      const page = this.collection.writeOverflow(field.buffer, field.start, field.end);
      return putReference(view, at, page, length);
    }
    assert(length <= fieldBytesMax, "a key or value is too long for a single page");
    const start = putLength(buffer, at, length);
    copyBytes(buffer, start, field.buffer, field.start, field.end);
    return start + length;
  }

  /** Adjusts the element count of the tree and of each inner page on the path. */
  private addToCounts(change: number): void {
    const { path } = this;
    const { store } = this.collection;
    this.count += change;
    for (let depth = 0; depth < path.depth; depth++) {
      const id = path.ids[depth];
      store.beforeUpdate(id);
      store.open(id);
      const slot = store.start + headerBytes + path.slots[depth] * innerSlotBytes;
      const count = store.view.getUint32(slot + childCountOffset);
      store.view.setUint32(slot + childCountOffset, count + change);
    }
  }
}
