/**
 * Overflow pages: the byte `overflow`, then the bytes of one long key, value or separator.
 * @module
 */

import { copyBytes } from "../../../../base/bytes.ts";
import { StrongroomError } from "../../../../base/errors.ts";
import type { PageStore } from "../ports.ts";
import { getU48, isReference, overflow } from "./layout.ts";

export const overflowHeaderBytes = 1;

/** Opens an overflow page with `length` bytes after its header. */
export function openOverflow(store: PageStore, page: number, length: number): void {
  openChecked(store, store.read(page), length);
}

function openChecked(store: PageStore, id: number, length: number): void {
  store.open(id);
  const isValid = store.buffer[store.start] === overflow;
  if (!isValid || store.length !== overflowHeaderBytes + length)
    throw new StrongroomError("FORMAT_RANGE", "a collection refers to the wrong overflow page");
}

/** Writes buffer[start, end) to a new overflow page. */
export function writeOverflow(
  store: PageStore,
  page: number,
  buffer: Buffer,
  start: number,
  end: number,
): void {
  const id = store.create(page, overflowHeaderBytes + end - start);
  store.open(id);
  store.buffer[store.start] = overflow;
  copyBytes(store.buffer, store.start + overflowHeaderBytes, buffer, start, end);
}

/**
 * Writes `bytes` at an offset of an overflow page that has `length` bytes. The page grows as
 * needed, and any gap is filled with zeros.
 */
export function editOverflow(
  store: PageStore,
  { page, length }: { readonly page: number; readonly length: number },
  offset: number,
  bytes: Buffer,
): void {
  const id = store.find(page);
  openChecked(store, id, length);
  store.beforeUpdate(id);
  if (offset + bytes.length > length) store.resize(id, overflowHeaderBytes + offset + bytes.length);
  store.open(id);
  const at = store.start + overflowHeaderBytes;
  if (offset > length) store.buffer.fill(0, at + length, at + offset);
  copyBytes(store.buffer, at + offset, bytes, 0, bytes.length);
}

/** Deletes the overflow page of the key or value at buffer[at], if it has one. */
export function deleteOverflow(store: PageStore, buffer: Buffer, view: DataView, at: number): void {
  if (isReference(buffer, at)) store.delete(getU48(view, at + 2));
}
