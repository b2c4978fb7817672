/**
 * Adds the white space that the options of JSON.GET ask for to canonical JSON text.
 * @module
 */

import { jsonPrice } from "../keyspace/budget.ts";
import type { TextBuilder } from "./builder.ts";
import { closes, colon, comma, opens, quote, stringEnd } from "./text.ts";

export interface Layout {
  /** Written once per level at the start of each line. */
  readonly indent: Buffer;
  readonly newline: Buffer;
  /** Written between a member's name and its value. */
  readonly space: Buffer;
}

/** An empty array or object stays on one line. @throws OverBudget; CommandError */
export function writeLaidOut(out: TextBuilder, text: Buffer, layout: Layout): void {
  out.budget.pay(text.length * jsonPrice.scannedByte);
  let depth = 0;
  let copied = 0;
  const copyTo = (end: number): void => {
    out.add(text, copied, end);
    copied = end;
  };
  const breakLine = (at: number): void => {
    copyTo(at);
    out.add(layout.newline);
    for (let level = 0; level < depth; level++) out.add(layout.indent);
  };
  for (let at = 0; at < text.length;) {
    const byte = text[at];
    at = byte === quote ? stringEnd(text, at) : at + 1;
    if (opens(byte) && closes(text[at])) at++;
    else if (opens(byte) || byte === comma) {
      if (byte !== comma) depth++;
      breakLine(at);
    } else if (closes(byte)) {
      depth--;
      breakLine(at - 1);
    } else if (byte === colon) {
      copyTo(at);
      out.add(layout.space);
    }
  }
  copyTo(text.length);
}
