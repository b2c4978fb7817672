/**
 * Copies many elements into a leaf. The loops are short and take plain arrays instead of callbacks,
 * because a node may run a bulk command only a few times, and then pays for compiling them.
 * @module
 */

import { copyBytes } from "../../../../base/bytes.ts";
import type { PageEditor } from "./editor.ts";
import type { Element, Field } from "./element.ts";
import { fieldBytes, putLength, slotBytesOf } from "./layout.ts";

/** String `n` is `bufferOf(n)[starts[n], ends[n])`. */
interface Strings {
  readonly starts: readonly number[];
  readonly ends: readonly number[];
  bufferOf(n: number): Buffer;
}

const none = Buffer.alloc(0);

/** The keys or the values of the rows. Each consists of a head of fixed size, and a string. */
export class Column {
  private readonly strings: Strings | null;
  private readonly heads: Buffer;
  private readonly headBytes: number;

  /** @param heads - The heads of all rows, one after another. */
  constructor(strings: Strings | null, heads: Buffer = none, headBytes = 0) {
    this.strings = strings;
    this.heads = heads;
    this.headBytes = headBytes;
  }

  lengthOf(n: number): number {
    const { strings, headBytes } = this;
    return strings === null ? headBytes : headBytes + strings.ends[n] - strings.starts[n];
  }

  /** Writes row `n` to `buffer[at]`. */
  copy(n: number, buffer: Buffer, at: number): void {
    const { strings, heads, headBytes } = this;
    for (let byte = 0; byte < headBytes; byte++) buffer[at + byte] = heads[n * headBytes + byte];
    if (strings !== null)
      copyBytes(buffer, at + headBytes, strings.bufferOf(n), strings.starts[n], strings.ends[n]);
  }

  /** Makes `field` a view or a copy of row `n`. */
  showIn(field: Field, n: number): void {
    const { strings } = this;
    if (strings !== null && this.headBytes === 0) {
      field.set(strings.bufferOf(n), strings.starts[n], strings.ends[n]);
      return;
    }
    const bytes = Buffer.allocUnsafe(this.lengthOf(n));
    this.copy(n, bytes, 0);
    field.set(bytes, 0, bytes.length);
  }
}

/** Elements of a tree. A column is null exactly if the tree's kind lacks it. */
export interface Rows {
  /** The rows in the order of the tree, or null if that is their own order. */
  readonly order: Int32Array | null;
  /** One for each row. */
  readonly prefixes: Int32Array;
  readonly keys: Column | null;
  readonly values: Column | null;
}

const empty = new Column(null);

const rowAt = ({ order }: Rows, position: number): number =>
  order === null ? position : order[position];

export function readRow(rows: Rows, position: number, element: Element): void {
  const n = rowAt(rows, position);
  element.prefix = rows.prefixes[n];
  (rows.keys ?? empty).showIn(element.key, n);
  (rows.values ?? empty).showIn(element.value, n);
}

/** The lengths of the rows that go into the current leaf. It has far fewer slots than this. */
const keyLengths = new Int32Array(1 << 16);
const valueLengths = new Int32Array(1 << 16);

const heapBytesOf = ({ keys, values }: Rows, slot: number): number =>
  (keys === null ? 0 : fieldBytes(keyLengths[slot])) +
  (values === null ? 0 : fieldBytes(valueLengths[slot]));

/**
 * Appends the rows from position `from` on to a leaf, until it is full or a row needs an overflow
 * page.
 * @returns the first position that is left, and the total length of the appended keys and values.
 */
export function appendRows(editor: PageEditor, leaf: number, rows: Rows, from: number) {
  const { store, limits } = editor;
  const { keys, values, prefixes } = rows;
  store.open(leaf);
  const slotBytes = slotBytesOf(store.buffer[store.start], 0);
  // `extend` packs the page. A leaf that is really full need not be rewritten when it splits.
  const room = limits.leafBytesMax - store.length + editor.unusedBytes(leaf);
  let count = 0;
  let heapBytes = 0;
  let contentBytes = 0;
  for (; from + count < prefixes.length; count++) {
    const n = rowAt(rows, from + count);
    keyLengths[count] = keys === null ? 0 : keys.lengthOf(n);
    valueLengths[count] = values === null ? 0 : values.lengthOf(n);
    const needed = heapBytes + heapBytesOf(rows, count);
    if (Math.max(keyLengths[count], valueLengths[count]) > limits.fieldBytesMax) break;
    if (needed + (count + 1) * slotBytes > room) break;
    heapBytes = needed;
    contentBytes += keyLengths[count] + valueLengths[count];
  }
  if (count > 0) {
    editor.extend(leaf, count, heapBytes);
    putRows(editor, rows, from, count);
  }
  return { to: from + count, contentBytes };
}

function putRows(editor: PageEditor, rows: Rows, from: number, count: number): void {
  const { buffer } = editor.store;
  const { keys, values, prefixes } = rows;
  for (let slot = 0; slot < count; slot++) {
    const n = rowAt(rows, from + slot);
    let at = editor.appendSlot(prefixes[n], heapBytesOf(rows, slot));
    if (keys !== null) {
      at = putLength(buffer, at, keyLengths[slot]);
      keys.copy(n, buffer, at);
      at += keyLengths[slot];
    }
    values?.copy(n, buffer, putLength(buffer, at, valueLengths[slot]));
  }
}
