/**
 * Parses doubles like C's strtod, which Redis uses for scores and for ranges of scores: decimal and
 * hexadecimal numbers and infinity, rounded once to the nearest double.
 * @module
 */
import { bitLength, hexPattern, infinitePattern, roundShift } from "./long-double.ts";

const decimalPattern = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i;
const nonZeroPattern = /^[+-]?(?:0x[0.]*[1-9a-f]|[0.]*[1-9])/i;
/** Numbers with at most this many digits are quotients of two exact doubles. */
const shortDigitsMax = 15;
const powersOfTen = Array.from({ length: shortDigitsMax + 1 }, (_, n) => 10 ** n);
/** Exponent of the last bit of the smallest double. */
const exponentMin = -1074;
const precision = 53;
/** Beyond these powers of two every number is infinite or zero. */
const powerMax = 1100;
/** A longer hexadecimal number is invalid, because its digits become one big integer. */
const hexDigitsMax = 5 * 1024;

/** Parses digits with an optional sign and point, at most 15. NaN for anything else. */
export function shortDouble(bytes: Uint8Array, start: number, end: number): number {
  if (end - start > shortDigitsMax + 2) return Number.NaN;
  const negative = bytes[start] === 0x2d;
  const first = negative ? start + 1 : start;
  let value = 0;
  let point = end;
  for (let at = first; at < end; at++) {
    const digit = bytes[at] - 0x30;
    if (digit >= 0 && digit <= 9) value = value * 10 + digit;
    else if (digit === -2 && point === end) point = at;
    else return Number.NaN;
  }
  const digits = end - first - (point === end ? 0 : 1);
  if (digits < 1 || digits > shortDigitsMax) return Number.NaN;
  if (point < end - 1) value /= powersOfTen[end - point - 1];
  return negative ? -value : value;
}

/** Infinity if the number is too large, 0 if it is too small. NaN for other text. */
function parseHex(text: string): number {
  if (text.length > hexDigitsMax) return Number.NaN;
  const [, sign, whole = "", fraction = "", power = "0"] = hexPattern.exec(text) ?? [];
  if (whole === "" && fraction === "") return Number.NaN;
  const digits = BigInt(`0x${whole}${fraction}`);
  const exponent = Number(power) - 4 * fraction.length;
  const top = bitLength(digits) + exponent;
  const unit = Math.max(top - precision, exponentMin);
  let value = 0;
  if (digits !== 0n && top > powerMax) value = Infinity;
  else if (digits !== 0n && top > -powerMax)
    value = Number(roundShift(digits, unit - exponent)) * 2 ** unit;
  return sign === "-" ? -value : value;
}

/**
 * Parses the whole text. A number beyond the range of doubles becomes infinite or zero.
 * @returns NaN for other text.
 */
export function doubleOf(text: string): number {
  if (decimalPattern.test(text)) return Number(text);
  const infinite = infinitePattern.exec(text);
  if (infinite) return infinite[1] === "-" ? -Infinity : Infinity;
  return parseHex(text);
}

/** Redis's string2d: null for text that is not a number, or beyond the range of doubles. */
export function parseDouble(text: string): number | null {
  const value = doubleOf(text);
  if (Number.isFinite(value)) return value === 0 && nonZeroPattern.test(text) ? null : value;
  return infinitePattern.test(text) ? value : null;
}

/** Like printf's %.*f: exactly `digits` digits after the point. */
export function fixedText(value: number, digits: number): string {
  if (!Number.isFinite(value)) return value < 0 ? "-inf" : "inf";
  const view = new DataView(new ArrayBuffer(8));
  view.setFloat64(0, Math.abs(value));
  const bits = view.getBigUint64(0);
  const exponent = Number(bits >> 52n);
  const significand = (bits & (2n ** 52n - 1n)) + (exponent === 0 ? 0n : 2n ** 52n);
  const unit = Math.max(exponent, 1) - 1075;
  const scaled = roundShift(significand * 10n ** BigInt(digits), -unit);
  const text = scaled.toString().padStart(digits + 1, "0");
  const sign = value < 0 || Object.is(value, -0) ? "-" : "";
  return `${sign}${text.slice(0, -digits)}.${text.slice(-digits)}`;
}
