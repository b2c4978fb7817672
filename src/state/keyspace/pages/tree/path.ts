/**
 * The path from the top of a tree to an element: one page and one slot per level. Inner pages count
 * the elements below each child, so a path leads to a key or to a position.
 * @module
 */
import { StrongroomError } from "../../../../base/errors.ts";
import {
  childCountOffset,
  childPageOffset,
  countOffset,
  getU48,
  headerBytes,
  innerSlotBytes,
  levelMax,
  levelOffset,
} from "../page/layout.ts";
import { searchPage } from "../page/search.ts";
import type { PageStore } from "../ports.ts";

export class Path {
  private readonly store: PageStore;
  /** Ids of the pages, from the top to the leaf. */
  readonly ids = new Int32Array(levelMax + 1);
  /** The slot within each of those pages. */
  readonly slots = new Int32Array(levelMax + 1);
  /** Index of the leaf in both arrays. */
  depth = 0;
  /** True while the ids and slots above the leaf form a valid path to it. */
  private leads = false;
  /** Position of the leaf's first slot in the tree, or NaN if unknown. */
  private leafPosition = Number.NaN;
  /** Id of a leaf that the store has not cached. */
  private readonly passing: number;
  /** Number of the page that was entered last. */
  private entered = 0;
  /** Positions of the elements below the page that `toPosition` tried to enter last. */
  triedStart = 0;
  triedEnd = 0;

  constructor(store: PageStore) {
    this.store = store;
    this.passing = store.newSlot();
  }

  get leaf(): number {
    return this.ids[this.depth];
  }

  get slot(): number {
    return this.slots[this.depth];
  }

  /** Must be called before each change to the leaf, because the store may not have cached it. */
  keepLeaf(): void {
    if (this.leaf === this.passing) this.ids[this.depth] = this.store.find(this.entered);
  }

  /** Seeks to the first slot of a tree whose only page is `leaf`. */
  start(leaf: number): void {
    this.ids[0] = leaf;
    this.slots[0] = 0;
    this.depth = 0;
  }

  /** Starts at the top page. @returns its level, which is the depth of the leaf. */
  private begin(top: number): number {
    this.store.open(top);
    const level = this.store.buffer[this.store.start + levelOffset];
    if (level > levelMax) throw malformed();
    this.ids[0] = top;
    this.depth = level;
    this.leads = false;
    return level;
  }

  /**
   * Call when pages have been added to or removed from the tree, and when switching to another
   * tree.
   */
  end(): void {
    this.leads = false;
  }

  /**
   * Enters a child of the inner page at `depth`, which is open. Levels decrease by one, so even
   * malformed pages cannot cause a cycle.
   */
  private enter(depth: number, slot: number): void {
    const { store } = this;
    const at = store.start + headerBytes + slot * innerSlotBytes + childPageOffset;
    const kind = store.buffer[store.start];
    const page = getU48(store.view, at);
    const id = depth + 1 === this.depth ? store.read(page, this.passing) : store.find(page);
    this.entered = page;
    store.open(id);
    const { buffer, start } = store;
    if (buffer[start] !== kind || buffer[start + levelOffset] !== this.depth - depth - 1)
      throw malformed();
    this.slots[depth] = slot;
    this.ids[depth + 1] = id;
  }

  /** Seeks to a key, or to the slot where it belongs. @returns whether the key exists. */
  toKey(top: number, prefix: number, key: Buffer, start: number, end: number): boolean {
    const leafDepth = this.begin(top);
    for (let depth = 0; depth < leafDepth; depth++) {
      const found = searchPage(this.store, this.ids[depth], prefix, key, start, end);
      this.enter(depth, found >= 0 ? found : ~found - 1);
    }
    const found = searchPage(this.store, this.leaf, prefix, key, start, end);
    this.slots[leafDepth] = found >= 0 ? found : ~found;
    this.leads = true;
    this.leafPosition = Number.NaN;
    return found >= 0;
  }

  /**
   * Seeks to a key in the same leaf as the last one, because commands often search for a key again.
   * @returns whether the key exists; null if it may belong to another leaf.
   */
  toKeyNearby(prefix: number, key: Buffer, start: number, end: number): boolean | null {
    const { depth, leaf, store } = this;
    if (!this.leads || depth === 0) return null;
    store.open(leaf);
    const found = searchPage(store, leaf, prefix, key, start, end);
    const isBefore = found === ~0;
    const isBehind = found === ~store.view.getUint16(store.start + countOffset);
    if (isBefore || isBehind) return null;
    this.slots[depth] = found >= 0 ? found : ~found;
    return found >= 0;
  }

  /**
   * Seeks to the element at a position, which must exist. With `forInsert`, seeks to the slot at
   * which a new element gets this position; it may be the end.
   * @param count - Number of elements in the tree.
   */
  toPosition(top: number, count: number, position: number, forInsert: boolean): void {
    if (this.toPositionNearby(position, forInsert)) return;
    const { store } = this;
    const leafDepth = this.begin(top);
    const fromEnd = forInsert ? 0 : 1;
    let below = count;
    let left = position;
    for (let depth = 0; depth < leafDepth; depth++) {
      const { view, start } = store;
      const last = view.getUint16(start + countOffset) - 1;
      const counts = start + headerBytes + childCountOffset;
      let slot = 0;
      // Lists are mostly accessed at their ends.
      if (left === below - fromEnd) {
        slot = last;
        left -= below - view.getUint32(counts + last * innerSlotBytes);
      }
      for (let at = counts; slot < last; slot++, at += innerSlotBytes) {
        const inChild = view.getUint32(at);
        if (left < inChild) break;
        // At the boundary between two children, the new element goes into the empty child, which
        // was created for it.
        const isHere = inChild === 0 || view.getUint32(at + innerSlotBytes) !== 0;
        if (forInsert && left === inChild && isHere) break;
        left -= inChild;
      }
      below = view.getUint32(counts + slot * innerSlotBytes);
      this.triedStart = position - left;
      this.triedEnd = this.triedStart + below;
      this.enter(depth, slot);
    }
    const inLeaf = store.view.getUint16(store.start + countOffset);
    if (left < 0 || left > inLeaf - fromEnd) throw malformed();
    this.slots[leafDepth] = left;
    this.leads = true;
    this.leafPosition = position - left;
  }

  /**
   * Seeks to a position in the leaf found by the last search. LPOP reads an element and then
   * removes it.
   */
  private toPositionNearby(position: number, forInsert: boolean): boolean {
    const { depth, leaf, store } = this;
    const slot = position - this.leafPosition;
    if (!this.leads || depth === 0 || !(slot >= 0)) return false;
    store.open(leaf);
    const inLeaf = store.view.getUint16(store.start + countOffset);
    if (slot > (forInsert ? inLeaf : inLeaf - 1)) return false;
    this.slots[depth] = slot;
    return true;
  }

  /** Position of the slot in the tree. */
  position(): number {
    const { store, ids, slots } = this;
    let position = this.slot;
    for (let depth = 0; depth < this.depth; depth++) {
      store.open(ids[depth]);
      const { view } = store;
      let at = store.start + headerBytes + childCountOffset;
      const end = at + slots[depth] * innerSlotBytes;
      for (; at < end; at += innerSlotBytes) position += view.getUint32(at);
    }
    return position;
  }

  /** Moves to the first slot of the next leaf. @returns false at the end of the tree. */
  nextLeaf(): boolean {
    return this.besideLeaf(1);
  }

  /** Moves to the last slot of the previous leaf. @returns false at the beginning of the tree. */
  previousLeaf(): boolean {
    return this.besideLeaf(-1);
  }

  private besideLeaf(step: 1 | -1): boolean {
    const { store, ids, slots } = this;
    let depth = this.depth - 1;
    for (; depth >= 0; depth--) {
      store.open(ids[depth]);
      const slot = slots[depth] + step;
      if (slot >= 0 && slot < store.view.getUint16(store.start + countOffset)) break;
    }
    if (depth < 0) return false;
    this.leads = false;
    this.leafPosition = Number.NaN;
    this.enter(depth, slots[depth] + step);
    for (depth++; depth <= this.depth; depth++) {
      const last = store.view.getUint16(store.start + countOffset) - 1;
      const slot = step === 1 ? 0 : last;
      if (depth < this.depth) this.enter(depth, slot);
      else this.slots[depth] = slot;
    }
    this.leads = true;
    return true;
  }
}

function malformed(): StrongroomError {
  return new StrongroomError(
    "FORMAT_RANGE",
    "a page of a collection is inconsistent with its tree",
  );
}
