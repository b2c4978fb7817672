/**
 * Keeps deleted keys out of inner pages. A split takes a separator from the first bytes of a key.
 * When that key is removed, the separator is taken from the next key instead. Each separator is
 * therefore a prefix of a key that exists.
 * @module
 */
import { Element, Field } from "../page/element.ts";
import {
  childPrefixOffset,
  countOffset,
  fieldBytes,
  fieldEnd,
  headerBytes,
  holesOffset,
  innerSlotBytes,
  keyed,
  putLength,
  putReference,
} from "../page/layout.ts";
import { deleteOverflow } from "../page/overflow.ts";
import type { PageStore } from "../ports.ts";
import { separatorOffset } from "./children.ts";
import type { TreeState } from "./state.ts";

/** A copy of a key or separator. */
interface SortKey {
  readonly prefix: number;
  readonly rest: Buffer;
}

/** Must be called before the first `number` elements are removed from the path's leaf. */
export function renewSeparator(tree: TreeState, number: number): void {
  const { path } = tree;
  const { store } = tree.collection;
  if ((tree.kind & keyed) === 0) return;
  let depth = path.depth - 1;
  while (depth >= 0 && path.slots[depth] === 0) depth--;
  // The first leaf of a tree has no separator.
  if (depth < 0) return;
  // The old separator is a prefix of the removed key, whose length the command has been charged
  // for. The next key may be far longer.
  const old = separatorIn(store, path.ids[depth], path.slots[depth], Number.POSITIVE_INFINITY);
  const next = nextKey(tree, number, depth, old.rest.length);
  if (next === null) return;
  let length = 0;
  if (old.prefix === next.prefix) {
    while (length < old.rest.length && old.rest[length] === next.rest[length]) length++;
    if (length === old.rest.length) return;
    length++;
  }
  overwrite(tree, depth, { prefix: next.prefix, rest: next.rest.subarray(0, length) });
}

/**
 * Returns the start of the first key that remains below the child at `top`, or null if none
 * remains, in which case the child is removed together with its separator.
 */
function nextKey(
  { collection, path }: TreeState,
  removed: number,
  top: number,
  bytesMax: number,
): SortKey | null {
  const { store } = collection;
  store.open(path.leaf);
  if (removed < store.view.getUint16(store.start + countOffset)) {
    const element = new Element(store);
    element.read(store.buffer, store.view, store.start, removed);
    return { prefix: element.prefix, rest: copyOf(element.key, bytesMax) };
  }
  for (let depth = path.depth - 1; depth > top; depth--) {
    store.open(path.ids[depth]);
    if (store.view.getUint16(store.start + countOffset) > 1)
      return separatorIn(store, path.ids[depth], 1, bytesMax);
  }
  return null;
}

function separatorIn(store: PageStore, id: number, slot: number, bytesMax: number): SortKey {
  store.open(id);
  const prefix = store.view.getInt32(prefixOffset(store, slot));
  const field = new Field(store);
  field.read(store.buffer, store.view, separatorOffset(store, slot));
  return { prefix, rest: copyOf(field, bytesMax) };
}

function copyOf(field: Field, bytesMax: number): Buffer {
  // Avoid loading a long field needlessly.
  if (bytesMax === 0) return Buffer.alloc(0);
  const { buffer, start, length } = field;
  return Buffer.from(buffer.subarray(start, start + Math.min(length, bytesMax)));
}

const prefixOffset = (store: PageStore, slot: number): number =>
  store.start + headerBytes + slot * innerSlotBytes + childPrefixOffset;

/** Replaces a separator of the path in place. The new one is never longer than the old one. */
function overwrite({ collection, path }: TreeState, depth: number, separator: SortKey): void {
  const { store } = collection;
  const { prefix, rest } = separator;
  const slot = path.slots[depth];
  store.beforeUpdate(path.ids[depth]);
  store.open(path.ids[depth]);
  const { buffer, view, start } = store;
  const at = separatorOffset(store, slot);
  const end = fieldEnd(buffer, at);
  view.setInt32(prefixOffset(store, slot), prefix);
  deleteOverflow(store, buffer, view, at);
  buffer.fill(0, at, end);
  if (at + fieldBytes(rest.length) <= end) rest.copy(buffer, putLength(buffer, at, rest.length));
  else putReference(view, at, collection.writeOverflow(rest, 0, rest.length), rest.length);
  const holes = view.getUint16(start + holesOffset) + end - fieldEnd(buffer, at);
  view.setUint16(start + holesOffset, holes);
}
