/**
 * Slots of inner pages. Each holds a child, the number of elements below it, and a separator: the
 * lowest key that the child may hold. The first child has none.
 * @module
 */
import { assert } from "../../../../base/assert.ts";
import { copyBytes } from "../../../../base/bytes.ts";
import { noRoom, type PageEditor } from "../page/editor.ts";
import {
  capacityOffset,
  childCountOffset,
  childPageOffset,
  childPrefixOffset,
  countOffset,
  fieldEnd,
  getU48,
  headerBytes,
  heapOffsetAt,
  innerSlotBytes,
  putU48,
} from "../page/layout.ts";
import { deleteOverflow } from "../page/overflow.ts";
import type { PageStore } from "../ports.ts";

interface Child {
  readonly page: number;
  readonly count: number;
}

function slotAt(store: PageStore, slot: number): number {
  return store.start + headerBytes + slot * innerSlotBytes;
}

/** Reads a slot of the open page. */
export function childAt(store: PageStore, slot: number): Child {
  const at = slotAt(store, slot);
  const page = getU48(store.view, at + childPageOffset);
  return { page, count: store.view.getUint32(at + childCountOffset) };
}

/** Changes a slot of the open page. The caller must already have announced the change. */
export function putChild(store: PageStore, slot: number, child: Child): void {
  const at = slotAt(store, slot);
  putU48(store.view, at + childPageOffset, child.page);
  store.view.setUint32(at + childCountOffset, child.count);
}

/** A separator's prefix, and its remainder as encoded in the heap. */
export interface Separator {
  readonly prefix: number;
  readonly field: Buffer;
}

export const noSeparator: Separator = { prefix: 0, field: Buffer.alloc(1) };

/** Copies the separator of a slot of the open page. */
export function separatorAt(store: PageStore, slot: number): Separator {
  const { buffer, view } = store;
  const at = slotAt(store, slot);
  const start = separatorOffset(store, slot);
  const field = Buffer.from(buffer.subarray(start, fieldEnd(buffer, start)));
  return { prefix: view.getInt32(at + childPrefixOffset), field };
}

/** Offset of the separator of a slot of the open page. */
export function separatorOffset(store: PageStore, slot: number): number {
  const { view, start } = store;
  const heap = start + headerBytes + view.getUint16(start + capacityOffset) * innerSlotBytes;
  return heap + heapOffsetAt(view, slotAt(store, slot), 0);
}

/** Adds a child to an inner page that has space for it. */
export function insertChild(
  editor: PageEditor,
  id: number,
  slot: number,
  separator: Separator,
  child: Child,
): void {
  const { store } = editor;
  const { field, prefix } = separator;
  const at = editor.insertSlot(id, slot, prefix, field.length);
  assert(at !== noRoom, "an inner page is full");
  copyBytes(store.buffer, at, field, 0, field.length);
  putChild(store, slot, child);
}

/** Replaces the separator of the first child, without deleting overflow pages of the old one. */
export function putFirstSeparator(editor: PageEditor, id: number, separator: Separator): void {
  editor.store.open(id);
  const child = childAt(editor.store, 0);
  editor.removeSlots(id, 0, 1);
  insertChild(editor, id, 0, separator, child);
}

/** Removes an empty child. Its key range is taken over by a neighbour. */
export function removeChild(editor: PageEditor, id: number, slot: number): void {
  const { store } = editor;
  store.beforeUpdate(id);
  store.open(id);
  let removed = slot;
  if (slot === 0 && store.view.getUint16(store.start + countOffset) > 1) {
    putChild(store, 0, childAt(store, 1));
    removed = 1;
  }
  deleteOverflow(store, store.buffer, store.view, separatorOffset(store, removed));
  editor.removeSlots(id, removed, 1);
}
