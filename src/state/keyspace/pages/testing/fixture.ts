/**
 * For tests: a collection on a `PageShelf`, seeded random numbers, and an audit of all pages.
 * @module
 */
import { expect } from "vitest";
import { chooser } from "../../../../platform/testing/chooser.ts";
import { Collection } from "../collection.ts";
import type { PageLimits } from "../page/editor.ts";
import { Element, Field } from "../page/element.ts";
import { countOffset, keyed, levelOffset } from "../page/layout.ts";
import { childAt, separatorAt } from "../tree/children.ts";
import type { Tree } from "../tree/tree.ts";
import { PageShelf, ShelfPages } from "./shelf.ts";

const keyspace = 7;

/** @param bytes - Size of a leaf. */
export function limitsOf(bytes: number): PageLimits {
  const separatorBytesMax = bytes >> 5;
  return {
    leafBytesMax: bytes,
    innerBytesMax: bytes >> 1,
    fieldBytesMax: bytes >> 2,
    separatorBytesMax,
  };
}

/** Numbers from 0 to `below` - 1 that depend on the seed only. */
export function randomNumbers(seed: number): (below: number) => number {
  const next = chooser(seed);
  return (below) => Math.floor(next() * below);
}

/** A collection whose pages and root may leave the memory between two commands. */
export class StoredCollection {
  readonly keyspace = keyspace;
  readonly shelf: PageShelf;
  readonly collection: Collection;
  private readonly name: Buffer;

  constructor(limits: PageLimits, kind: number, name = "key", shelf = new PageShelf()) {
    this.shelf = shelf;
    this.collection = new Collection(new ShelfPages(shelf), limits);
    this.name = Buffer.from(name);
    this.collection.create(keyspace, shelf.create(keyspace, this.name, 0), kind);
  }

  /** Opens the collection, as each command does. */
  open(): Collection {
    this.collection.open(keyspace, this.shelf.load(keyspace, this.name));
    return this.collection;
  }

  /** Checks counts, sizes and levels. All pages in the store must belong to the collection. */
  audit(hasScores = false): void {
    const { collection, shelf } = this;
    this.open();
    const roots = 1;
    if (collection.isSinglePage) {
      expect(shelf.pageCount).toBe(roots);
      return;
    }
    const trees = hasScores ? [collection.tree, collection.scores] : [collection.tree];
    const sums = trees.map((tree) => auditPage(tree, tree.top, -1));
    expect(shelf.pageCount).toBe(sums.reduce((sum, { pages }) => sum + pages, roots));
    expect(collection.contentBytes).toBe(sums.reduce((sum, { bytes }) => sum + bytes, 0));
    expect(trees.map(({ count }) => count)).toEqual(sums.map(({ elements }) => elements));
  }
}

interface Sums {
  elements: number;
  pages: number;
  bytes: number;
}

/** A separator is the beginning of the first key below its child, and so of no deleted key. */
function auditSeparator(tree: Tree, id: number, slot: number): void {
  const { store } = tree.collection;
  const { prefix, field: bytes } = separatorAt(store, slot);
  const field = new Field(store);
  field.read(bytes, new DataView(bytes.buffer, bytes.byteOffset), 0);
  const rest = field.buffer.toString("latin1", field.start, field.end);
  store.open(id);
  store.open(store.find(childAt(store, slot).page));
  while (store.buffer[store.start + levelOffset] > 0)
    store.open(store.find(childAt(store, 0).page));
  const first = new Element(store);
  first.read(store.buffer, store.view, store.start, 0);
  const { buffer, start, end } = first.key;
  expect(first.prefix === prefix && buffer.toString("latin1", start, end).startsWith(rest)).toBe(
    true,
  );
}

/** Checks a page and all pages below it. `level` is -1 for the top page. */
function auditPage(tree: Tree, page: number, level: number): Sums {
  const sums = { elements: 0, pages: 0, bytes: 0 };
  if (page === 0) return sums;
  const { editor, store } = tree.collection;
  const id = store.find(page);
  store.open(id);
  const own = store.buffer[store.start + levelOffset];
  const count = store.view.getUint16(store.start + countOffset);
  if (level !== -1) expect(own).toBe(level);
  const { innerBytesMax, leafBytesMax } = editor.limits;
  expect(store.length).toBeLessThanOrEqual(own === 0 ? leafBytesMax : innerBytesMax);
  expect(count).toBeGreaterThan(0);
  sums.pages++;
  for (let slot = 0; slot < count; slot++) {
    store.open(id);
    if (own === 0) {
      const element = new Element(store);
      element.read(store.buffer, store.view, store.start, slot);
      const { key, value } = element;
      sums.elements++;
      sums.bytes += key.length + value.length;
      sums.pages += (key.page === 0 ? 0 : 1) + (value.page === 0 ? 0 : 1);
      continue;
    }
    if (separatorAt(store, slot).field.readUInt8() === 0xff) sums.pages++;
    const child = childAt(store, slot);
    if (slot > 0 && (tree.kind & keyed) !== 0) auditSeparator(tree, id, slot);
    const below = auditPage(tree, child.page, own - 1);
    expect(below.elements).toBe(child.count);
    sums.elements += below.elements;
    sums.pages += below.pages;
    sums.bytes += below.bytes;
  }
  return sums;
}
