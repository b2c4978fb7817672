/**
 * Copies many elements into a leaf. The loops are short and take plain arrays instead of callbacks,
 * because a node may run a bulk command only a few times, and then pays for compiling them.
 * @module
 */
import type { PageEditor } from "./editor.ts";
import type { Element, Field } from "./element.ts";
import { copyBytes, fieldBytes, putLength, slotBytesOf } from "./layout.ts";

/** The keys or the values of the rows. Row `n` has `bufferOf(n)[starts[n], ends[n])`. */
interface Column {
  readonly starts: readonly number[];
  readonly ends: readonly number[];
  bufferOf(n: number): Buffer;
}

/** Elements in the order of their tree. A column is null exactly if the tree's kind lacks it. */
export interface Rows {
  readonly count: number;
  readonly prefixes: Int32Array;
  readonly keys: Column | null;
  readonly values: Column | null;
}

const none = Buffer.alloc(0);

function readField(column: Column | null, n: number, field: Field): void {
  if (column === null) field.set(none, 0, 0);
  else field.set(column.bufferOf(n), column.starts[n], column.ends[n]);
}

export function readRow({ prefixes, keys, values }: Rows, n: number, element: Element): void {
  element.prefix = prefixes[n];
  readField(keys, n, element.key);
  readField(values, n, element.value);
}

const lengthIn = (column: Column | null, n: number): number =>
  column === null ? 0 : column.ends[n] - column.starts[n];

const heapBytesOf = ({ keys, values }: Rows, n: number): number =>
  (keys === null ? 0 : fieldBytes(lengthIn(keys, n))) +
  (values === null ? 0 : fieldBytes(lengthIn(values, n)));

/** @returns the offset after the field. */
function putField(buffer: Buffer, at: number, column: Column | null, n: number): number {
  if (column === null) return at;
  const length = lengthIn(column, n);
  const start = putLength(buffer, at, length);
  copyBytes(buffer, start, column.bufferOf(n), column.starts[n], column.ends[n]);
  return start + length;
}

/**
 * Appends the rows from `from` on to a leaf, until it is full or a row needs an overflow page.
 * @returns the first row that is left, and the total length of the appended keys and values.
 */
export function appendRows(editor: PageEditor, leaf: number, rows: Rows, from: number) {
  const { store, limits } = editor;
  store.open(leaf);
  const slotBytes = slotBytesOf(store.buffer[store.start], 0);
  const room = limits.leafBytesMax - store.length;
  let to = from;
  let heapBytes = 0;
  let contentBytes = 0;
  for (; to < rows.count; to++) {
    const keyBytes = lengthIn(rows.keys, to);
    const valueBytes = lengthIn(rows.values, to);
    const needed = heapBytes + heapBytesOf(rows, to);
    if (Math.max(keyBytes, valueBytes) > limits.fieldBytesMax) break;
    if (needed + (to + 1 - from) * slotBytes > room) break;
    heapBytes = needed;
    contentBytes += keyBytes + valueBytes;
  }
  if (to > from) {
    editor.extend(leaf, to - from, heapBytes);
    putRows(editor, rows, from, to);
  }
  return { to, contentBytes };
}

function putRows(editor: PageEditor, rows: Rows, from: number, to: number): void {
  const { buffer } = editor.store;
  for (let n = from; n < to; n++) {
    const at = editor.appendSlot(rows.prefixes[n], heapBytesOf(rows, n));
    putField(buffer, putField(buffer, at, rows.keys, n), rows.values, n);
  }
}
