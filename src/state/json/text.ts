/**
 * Finds the values in canonical JSON text (see canonical.ts) without building objects. The text is
 * valid and has no white space, so these functions do not validate it.
 * @module
 */

import { assert } from "../../base/assert.ts";
import { type Budget, jsonPrice } from "../keyspace/budget.ts";

export const quote = 0x22;
export const backslash = 0x5c;
export const comma = 0x2c;
export const colon = 0x3a;
export const minus = 0x2d;
export const dot = 0x2e;
export const zero = 0x30;
export const openArray = 0x5b;
export const closeArray = 0x5d;
export const openObject = 0x7b;
export const closeObject = 0x7d;

/** The bytes [start, end) of a text. */
export interface Range {
  readonly start: number;
  readonly end: number;
}

export const wholeOf = (text: Buffer): Range => ({ start: 0, end: text.length });

export const isDigit = (byte: number): boolean => byte >= zero && byte <= zero + 9;
export const opens = (byte: number): boolean => byte === openArray || byte === openObject;
export const closes = (byte: number): boolean => byte === closeArray || byte === closeObject;

/** The offset after the string whose opening quote is at `start`. */
export function stringEnd(text: Buffer, start: number): number {
  const { length } = text;
  let at = start + 1;
  while (at < length) {
    const byte = text[at++];
    if (byte === quote) break;
    if (byte === backslash) at++;
  }
  return at;
}

/** The offset after the value that begins at `start`. @throws OverBudget */
export function valueEnd(text: Buffer, start: number, budget: Budget): number {
  const { length } = text;
  let at = start;
  let depth = 0;
  while (at < length) {
    const byte = text[at];
    if (byte === quote) {
      at = stringEnd(text, at);
      continue;
    }
    if (opens(byte)) depth++;
    else if (closes(byte) ? depth-- === 0 : byte === comma && depth === 0) break;
    at++;
  }
  budget.pay((at - start) * jsonPrice.scannedByte);
  return at;
}

/** The number of nested arrays and objects in a value. It is 0 for a scalar. */
export function depthOf(text: Buffer, budget: Budget): number {
  budget.pay(text.length * jsonPrice.scannedByte);
  let deepest = 0;
  let depth = 0;
  for (let at = 0; at < text.length;) {
    const byte = text[at];
    at = byte === quote ? stringEnd(text, at) : at + 1;
    if (opens(byte)) deepest = Math.max(deepest, ++depth);
    else if (closes(byte)) depth--;
  }
  assert(depth === 0, "a JSON text has unbalanced brackets");
  return deepest;
}

/** A cursor over the elements of an array, or the members of an object. A scalar has none. */
export class Children implements Range {
  /** The offset of the current member's quoted name. For an element, it equals `start`. */
  from = 0;
  /** The offset of the current value. A member's name ends at `start - 1`. */
  start = 0;
  private readonly text: Buffer;
  private readonly budget: Budget;
  private readonly isObject: boolean;
  /** The end of the current value, or -1 until it is needed. */
  private knownEnd: number;
  private isDone: boolean;

  /** @param at - The offset of the parent value. */
  constructor(text: Buffer, at: number, budget: Budget) {
    budget.pay(jsonPrice.step);
    this.text = text;
    this.budget = budget;
    this.isObject = text[at] === openObject;
    this.knownEnd = at;
    this.isDone = !opens(text[at]) || closes(text[at + 1]);
  }

  get end(): number {
    if (this.knownEnd < 0) this.knownEnd = valueEnd(this.text, this.start, this.budget);
    return this.knownEnd;
  }

  /** Moves to the next child. @returns false after the last one. @throws OverBudget */
  next(): boolean {
    const { text } = this;
    this.isDone ||= this.end >= text.length || closes(text[this.end]);
    if (this.isDone) return false;
    this.from = this.end + 1;
    this.start = this.isObject ? stringEnd(text, this.from) + 1 : this.from;
    this.knownEnd = -1;
    this.budget.pay(jsonPrice.step + (this.start - this.from) * jsonPrice.scannedByte);
    return true;
  }

  /** Moves forward by `count` children. @returns false if there are fewer. */
  skip(count: number): boolean {
    for (let n = 0; n < count; n++) if (!this.next()) return false;
    return true;
  }
}

/** The number of elements or members of the value at `start`. @throws OverBudget */
export function countOf(text: Buffer, start: number, budget: Budget): number {
  const children = new Children(text, start, budget);
  let count = 0;
  while (children.next()) count++;
  return count;
}
