/**
 * Converts between the values in canonical JSON text and JavaScript values. Unless a function takes
 * a budget, the caller pays for the bytes of the range.
 * @module
 */
import { type Budget, price } from "../keyspace/budget.ts";
import {
  backslash,
  Children,
  comma,
  isDigit,
  minus,
  openArray,
  openObject,
  quote,
  type Range,
} from "./text.ts";

/** The names that JSON.TYPE reports. */
export type Kind = "object" | "array" | "string" | "integer" | "number" | "boolean" | "null";

const letterT = 0x74;
const letterF = 0x66;
const letterN = 0x6e;
const letterU = 0x75;

/** The bytes that have a two-character escape, and the letters of those escapes. */
const escapable = Buffer.from('"\\\b\f\n\r\t');
const escapeLetters = Buffer.from('"\\bfnrt');

/** For each letter after a backslash, the byte that it stands for, or 0. */
export const escapedBytes = new Uint8Array(256);
for (const [n, letter] of escapeLetters.entries()) escapedBytes[letter] = escapable[n];

/** The canonical escape of each byte that needs one. */
export const escapes: readonly (Buffer | undefined)[] = Array.from({ length: 256 }, (_, byte) => {
  const short = escapable.indexOf(byte);
  if (short >= 0) return Buffer.of(backslash, escapeLetters[short]);
  return byte < 0x20 ? Buffer.from(`\\u${byte.toString(16).padStart(4, "0")}`) : undefined;
});

export const startsNumber = (byte: number): boolean => byte === minus || isDigit(byte);

export function kindOf(text: Buffer, { start, end }: Range): Kind {
  const first = text[start];
  if (first === quote) return "string";
  if (first === openObject) return "object";
  if (first === openArray) return "array";
  if (first === letterT || first === letterF) return "boolean";
  if (first === letterN) return "null";
  for (let at = start + 1; at < end; at++) if (!isDigit(text[at])) return "number";
  return "integer";
}

export const isTrue = (text: Buffer, { start }: Range): boolean => text[start] === letterT;

/** An integer above 2^53 is rounded. */
export const numberOf = (text: Buffer, { start, end }: Range): number =>
  Number(text.toString("latin1", start, end));

export const integerOf = (text: Buffer, { start, end }: Range): bigint =>
  BigInt(text.toString("latin1", start, end));

/** The UTF-8 bytes of a string. The result is a view if the string has no escapes. */
export function stringOf(text: Buffer, { start, end }: Range): Buffer {
  const inner = text.subarray(start + 1, end - 1);
  if (!inner.includes(backslash)) return inner;
  const bytes = Buffer.allocUnsafe(inner.length);
  let length = 0;
  for (let at = 0; at < inner.length; at++) {
    if (inner[at] !== backslash) bytes[length++] = inner[at];
    else if (inner[++at] !== letterU) bytes[length++] = escapedBytes[inner[at]];
    else {
      // Only control characters are escaped like this, so the first two digits are zeros.
      bytes[length++] = 16 * hexValue(inner[at + 3]) + hexValue(inner[at + 4]);
      at += 4;
    }
  }
  return bytes.subarray(0, length);
}

/** The length of `stringOf`, in bytes. */
export function stringLength(text: Buffer, { start, end }: Range): number {
  let length = 0;
  for (let at = start + 1; at < end - 1; length++) {
    if (text[at] !== backslash) at++;
    else at += text[at + 1] === letterU ? 6 : 2;
  }
  return length;
}

/** The value of a hexadecimal digit, or NaN. */
export function hexValue(byte: number): number {
  if (isDigit(byte)) return byte - 0x30;
  const lower = byte | 0x20;
  return lower >= 0x61 && lower <= 0x66 ? lower - 0x57 : Number.NaN;
}

/** The canonical text of a string. @param bytes - Valid UTF-8. */
export function quoted(bytes: Buffer): Buffer {
  let length = 2;
  for (let at = 0; at < bytes.length; at++) length += escapes[bytes[at]]?.length ?? 1;
  const text = Buffer.allocUnsafe(length).fill(quote);
  for (let at = 0, to = 1; at < bytes.length; at++) {
    const escaped = escapes[bytes[at]];
    if (escaped === undefined) text[to++] = bytes[at];
    else for (const byte of escaped) text[to++] = byte;
  }
  return text;
}

/**
 * The canonical text of a finite double: the shortest digits that identify it, always with a
 * fraction or an exponent, so that it is not read back as an integer.
 */
export function doubleText(value: number): string {
  const size = Math.abs(value);
  if (size !== 0 && (size < 1e-5 || size >= 1e16)) return value.toExponential().replace("+", "");
  if (Object.is(value, -0)) return "-0.0";
  return Number.isInteger(value) ? `${value}.0` : String(value);
}

/** The elements of an array, or the values of an object's members. @throws OverBudget */
export function elementsOf(text: Buffer, { start }: Range, budget: Budget): Range[] {
  const found: Range[] = [];
  for (const children = new Children(text, start, budget); children.next();) {
    budget.pay(price.kept);
    found.push({ start: children.start, end: children.end });
  }
  return found;
}

/** Reads a vector. @returns false unless the value is an array of exactly `into.length` numbers. */
export function numbersInto(
  text: Buffer,
  { start, end }: Range,
  into: Float32Array | Float64Array,
): boolean {
  if (text[start] !== openArray) return false;
  let count = 0;
  for (let at = start + 1; at < end - 1;) {
    if (count === into.length || !startsNumber(text[at])) return false;
    let to = at;
    while (to < end - 1 && text[to] !== comma) to++;
    into[count++] = Number(text.toString("latin1", at, to));
    at = to + 1;
  }
  return count === into.length;
}
