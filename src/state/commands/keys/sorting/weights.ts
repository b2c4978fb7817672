/**
 * Parses the numbers that SORT compares, like strtod of C: a zero byte ends the text, and spaces
 * before it are ignored. An empty text is 0.
 * @module
 */
import { parseDouble, shortDouble } from "../../doubles.ts";

/** Longer text is not parsed. */
export const weightBytesMax = 5 * 1024;
/** Smaller numbers are out of range, because they lose precision. */
const normalMin = 2 ** -1022;

/** NaN if the text is not a number, or if the number is out of range. */
export function weightIn(bytes: Buffer): number {
  const short = shortDouble(bytes, 0, bytes.length);
  if (!Number.isNaN(short)) return short;
  const [text = ""] = bytes.toString("latin1", 0, weightBytesMax + 1).split("\0", 1);
  if (text.length > weightBytesMax) return Number.NaN;
  if (text === "") return 0;
  const value = parseDouble(text.replace(/^[\t-\r ]+/, "")) ?? Number.NaN;
  return value !== 0 && Math.abs(value) < normalMin ? Number.NaN : value;
}
