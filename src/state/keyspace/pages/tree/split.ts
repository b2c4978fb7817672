/**
 * Splits full pages. When elements are appended at an end of the tree, the full page stays full and
 * only the new element goes to another page.
 * @module
 */
import { assert } from "../../../../base/assert.ts";
import type { PageCopy } from "../page/copy.ts";
import { Element } from "../page/element.ts";
import {
  childCountOffset,
  countOffset,
  elementEnd,
  fieldBytes,
  fieldEnd,
  keyed,
  levelMax,
  levelOffset,
  prefixOffsetOf,
  putLength,
  putReference,
  referenceBytes,
} from "../page/layout.ts";
import {
  childAt,
  insertChild,
  noSeparator,
  putChild,
  putFirstSeparator,
  type Separator,
} from "./children.ts";
import type { TreeState } from "./state.ts";

/**
 * Maximum number of bytes by which a separator may be longer than the key that causes the split.
 */
const unpaidBytesMax = 4096;

/**
 * Performs one step towards freeing space in the path's leaf. The caller must then search for its
 * element's position again, and repeat until the leaf has enough space.
 */
export function split(tree: TreeState): void {
  tree.path.end();
  splitPage(tree, tree.path.depth);
}

function splitPage(tree: TreeState, depth: number): void {
  if (depth === 0) {
    addLevel(tree);
    return;
  }
  const { collection, path } = tree;
  const { editor, store } = collection;
  const id = path.ids[depth];
  const parent = path.ids[depth - 1];
  const separatorBytes = Math.max(fieldBytes(editor.limits.separatorBytesMax), referenceBytes);
  if (!editor.hasRoom(parent, separatorBytes)) {
    if (!editor.packForInsert(parent)) splitPage(tree, depth - 1);
    return;
  }
  const { copy } = editor;
  copy.load(store, id);
  const { kind, level, count } = copy;
  const even = splitSlot(tree, depth, copy);
  const isAtNew = partsLongKeys(tree, copy, even);
  const middle = isAtNew ? path.slots[depth] : even;
  const separator = separatorBefore(tree, copy, middle, isAtNew);
  const page = collection.takePage();
  const right = editor.create(page, kind, level);
  editor.write(right, copy, middle, count);
  // A packed page that keeps all its elements need not be rewritten.
  if (middle < count || !copy.isPacked) {
    store.beforeUpdate(id);
    editor.write(id, copy, 0, middle);
  }
  const moved = elementsIn(copy, middle);
  if (level > 0) putFirstSeparator(editor, right, noSeparator);
  const slot = path.slots[depth - 1];
  insertChild(editor, parent, slot + 1, separator, { page, count: moved });
  const left = childAt(store, slot);
  putChild(store, slot, { page: left.page, count: left.count - moved });
}

/** Adds a new inner page above the top page. */
function addLevel(tree: TreeState): void {
  const { collection, count, kind, top } = tree;
  const { editor, store } = collection;
  store.open(store.find(top));
  const level = store.buffer[store.start + levelOffset] + 1;
  assert(level <= levelMax, "a tree has too many levels");
  tree.top = collection.takePage();
  insertChild(editor, editor.create(tree.top, kind, level), 0, noSeparator, { page: top, count });
}

/** The first slot that moves to the new page. An inner page keeps a child on either side. */
function splitSlot(tree: TreeState, depth: number, copy: PageCopy): number {
  const { count, level } = copy;
  const margin = level > 0 ? 1 : 0;
  if (isAtEdge(tree, depth, true)) return count - margin;
  if (isAtEdge(tree, depth, false)) return margin;
  // The new element is adjacent to a single large element.
  if (count === 1) return tree.path.slot;
  const half = (copy.heapBytes(0, count) + count * copy.slotBytes) / 2;
  let slot = 0;
  for (let bytes = 0; bytes < half && slot < count - 1; slot++) {
    const at = copy.elementAt(slot);
    bytes += copy.slotBytes + elementEnd(copy.buffer, at, copy.kind, level) - at;
  }
  return slot;
}

/** Whether the path leads to the last (or first) slot in this page and in all pages above it. */
function isAtEdge(tree: TreeState, depth: number, last: boolean): boolean {
  const { collection, path } = tree;
  const { store } = collection;
  for (let above = 0; above <= depth; above++) {
    store.open(path.ids[above]);
    const count = store.view.getUint16(store.start + countOffset);
    const edge = last ? count - (above < path.depth ? 1 : 0) : 0;
    if (path.slots[above] !== edge) return false;
  }
  return true;
}

function elementIn(tree: TreeState, { buffer, view }: PageCopy, slot: number): Element {
  const element = new Element(tree.collection.store);
  element.read(buffer, view, 0, slot);
  return element;
}

/**
 * Whether the keys on both sides of a slot are far longer than the new one. Their separator could
 * be as long as they are, and no request has been charged for that. The leaf is then split at the
 * new key.
 */
function partsLongKeys(tree: TreeState, copy: PageCopy, slot: number): boolean {
  if ((copy.kind & keyed) === 0 || copy.level > 0 || slot === 0 || slot === copy.count)
    return false;
  const lower = elementIn(tree, copy, slot - 1).key.length;
  const upper = elementIn(tree, copy, slot).key.length;
  return Math.min(lower, upper) > tree.wanted.key.length + unpaidBytesMax;
}

/**
 * The separator between slots `slot` - 1 and `slot` of the page that is being split.
 * @param isAtNew - The new element belongs between them.
 */
function separatorBefore(
  tree: TreeState,
  copy: PageCopy,
  slot: number,
  isAtNew: boolean,
): Separator {
  if ((copy.kind & keyed) === 0) return noSeparator;
  const { buffer, count, kind, level, view } = copy;
  if (level > 0) {
    const at = copy.elementAt(slot);
    const field = Buffer.from(buffer.subarray(at, fieldEnd(buffer, at)));
    return { prefix: view.getInt32(copy.slotAt(slot) + prefixOffsetOf(kind)), field };
  }
  // At either end of the page, the new element ends up alone on its side of the split.
  const isLower = slot === 0 || (isAtNew && slot < count);
  const lower = isLower ? tree.wanted : elementIn(tree, copy, slot - 1);
  const upper = slot === count ? tree.wanted : elementIn(tree, copy, slot);
  if (lower.prefix !== upper.prefix) return { prefix: upper.prefix, field: noSeparator.field };
  const one = lower.key.buffer;
  const other = upper.key.buffer;
  const from = lower.key.start;
  const start = upper.key.start;
  let length = 0;
  while (length < lower.key.length && one[from + length] === other[start + length]) length++;
  return { prefix: upper.prefix, field: separatorField(tree, other, start, start + length + 1) };
}

/** Builds a field for an inner page. A long separator is stored in an overflow page. */
function separatorField(tree: TreeState, key: Buffer, start: number, end: number): Buffer {
  const { collection } = tree;
  const length = end - start;
  if (length > collection.editor.limits.separatorBytesMax) {
    const field = Buffer.alloc(referenceBytes);
    const page = collection.writeOverflow(key, start, end);
    putReference(new DataView(field.buffer, field.byteOffset), 0, page, length);
    return field;
  }
  const field = Buffer.alloc(fieldBytes(length));
  key.copy(field, putLength(field, 0, length), start, end);
  return field;
}

/** Number of elements in or below the slots starting at `from`. */
function elementsIn(copy: PageCopy, from: number): number {
  if (copy.level === 0) return copy.count - from;
  let elements = 0;
  for (let slot = from; slot < copy.count; slot++)
    elements += copy.view.getUint32(copy.slotAt(slot) + childCountOffset);
  return elements;
}
