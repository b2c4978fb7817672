/**
 * Removes empty pages after elements were removed, and merges small pages with a neighbour that is
 * in memory. Only the boundaries of pages depend on that, never the elements or their order.
 * @module
 */
import { countOffset, levelOffset } from "../page/layout.ts";
import { childAt, putChild, putFirstSeparator, removeChild, separatorAt } from "./children.ts";
import type { TreeState } from "./state.ts";

/**
 * Pages filled below this fraction of their maximum size are merged, as long as the result stays
 * within `joinedShare`.
 */
const smallShare = 1 / 4;
const joinedShare = 3 / 4;

/** Rebalances the pages on the tree's path, from the leaf upwards. This invalidates the path. */
export function shrink(tree: TreeState): void {
  for (let depth = tree.path.depth; depth > 0; depth--) if (!shrinkPage(tree, depth)) return;
  removeLevels(tree);
}

/** @returns whether the parent lost a child. */
function shrinkPage(tree: TreeState, depth: number): boolean {
  const { collection, path } = tree;
  const { editor, store } = collection;
  const parent = path.ids[depth - 1];
  const slot = path.slots[depth - 1];
  store.open(path.ids[depth]);
  const isEmpty = store.view.getUint16(store.start + countOffset) === 0;
  const { innerBytesMax, leafBytesMax } = editor.limits;
  const bytesMax = store.buffer[store.start + levelOffset] === 0 ? leafBytesMax : innerBytesMax;
  const isSmall = store.length <= bytesMax * smallShare;
  if (!isEmpty && !isSmall) return false;
  path.end();
  store.open(parent);
  if (isEmpty) {
    const { page } = childAt(store, slot);
    removeChild(editor, parent, slot);
    store.delete(page);
    return true;
  }
  if (store.view.getUint16(store.start + countOffset) < 2) return false;
  return join(tree, parent, Math.max(0, slot - 1), bytesMax * joinedShare);
}

/** Merges the children in slots `slot` and `slot` + 1, if they are in memory and small enough. */
function join(tree: TreeState, parent: number, slot: number, bytesMax: number): boolean {
  const { editor, store } = tree.collection;
  store.open(parent);
  const left = childAt(store, slot);
  const right = childAt(store, slot + 1);
  const id = store.findResident(left.page);
  const other = store.findResident(right.page);
  if (id === 0 || other === 0) return false;
  store.open(id);
  const { length } = store;
  store.open(other);
  if (length + store.length > bytesMax) return false;
  const isInner = store.buffer[store.start + levelOffset] !== 0;
  store.open(parent);
  // The first child of the right page gets a separator, because it is no longer the first.
  if (isInner) putFirstSeparator(editor, other, separatorAt(store, slot + 1));
  editor.join(id, other);
  store.delete(right.page);
  store.beforeUpdate(parent);
  store.open(parent);
  putChild(store, slot, { page: left.page, count: left.count + right.count });
  // An inner page's separator is kept in the merged page.
  if (isInner) editor.removeSlots(parent, slot + 1, 1);
  else removeChild(editor, parent, slot + 1);
  return true;
}

/** Removes the top page for as long as it is empty or has a single child. Never reads from disk. */
function removeLevels(tree: TreeState): void {
  const { store } = tree.collection;
  while (tree.top !== 0) {
    const id = store.findResident(tree.top);
    if (id === 0) return;
    store.open(id);
    const count = store.view.getUint16(store.start + countOffset);
    const isLeaf = store.buffer[store.start + levelOffset] === 0;
    if (count > 1 || (count === 1 && isLeaf)) return;
    const { top } = tree;
    tree.top = count === 0 ? 0 : childAt(store, 0).page;
    store.delete(top);
  }
}
