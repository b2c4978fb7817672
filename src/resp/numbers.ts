/**
 * Formats floating-point numbers like Redis.
 * @module
 */
import { shortDigits } from "./short-digits.ts";

const digitsMax = 17;
/** Multiples of 1 / 1024 below this number have at most 15 digits. */
const shortMax = 1e5;
/** Only multiples of 2^-25 can lie exactly halfway between two 17-digit numbers. */
const halfwayUnit = 2 ** 25;

/** Redis prints whole numbers up to this size as integers. */
const integerMax = 2 ** 62;

/**
 * Formats `n` as Redis does in replies: integers in full, and other numbers in their short form.
 */
export function formatDouble(n: number): string {
  if (!Number.isFinite(n) || n === 0) return formatLongDigits(n);
  const size = Math.abs(n);
  if (Number.isSafeInteger(n) || (size < shortMax && Number.isInteger(n * 64))) return n.toString();
  return Number.isInteger(n) && size <= integerMax ? BigInt(n).toString() : formatShortDigits(n);
}

/** Formats `n` without the special case for integers, so 1e+15 is written with an exponent. */
export function formatShortDigits(n: number): string {
  if (!Number.isFinite(n) || n === 0) return formatLongDigits(n);
  if (n < 0) return `-${formatShortDigits(-n)}`;
  const { digits, exponent } = shortDigits(n);
  const point = digits.length + exponent;
  if (exponent >= 0 && exponent < 8) return digits.padEnd(point, "0");
  if (exponent < 0 && (exponent > -7 || Math.abs(point - 1) < 4))
    return point > 0 ? withPoint(digits, point) : `0.${"0".repeat(-point)}${digits}`;
  return `${withPoint(digits, 1)}e${point > 0 ? "+" : ""}${point - 1}`;
}

/** Formats `n` like C's `%.17g`, with `inf`, `-inf` and `nan` in lower case as in Redis. */
export function formatLongDigits(n: number): string {
  if (Number.isNaN(n)) return "nan";
  if (n === Infinity) return "inf";
  if (n === -Infinity) return "-inf";
  if (Object.is(n, -0)) return "-0";
  const size = Math.abs(n);
  if (size < shortMax ? Number.isInteger(n * 1024) : Number.isInteger(n) && size < 1e15)
    return n.toString();
  return n < 0 ? `-${formatPositive(size)}` : formatPositive(size);
}

function formatPositive(n: number): string {
  const text = n.toExponential(digitsMax - 1);
  const at = text.indexOf("e");
  const exponent = Number(text.slice(at + 1));
  const digits = (roundsToEven(n) ?? text.slice(0, at)).replace(".", "").replace(/0+$/, "");
  if (exponent >= digitsMax || exponent < -4) {
    const sign = exponent < 0 ? "-" : "+";
    const power = Math.abs(exponent).toString().padStart(2, "0");
    return `${withPoint(digits, 1)}e${sign}${power}`;
  }
  if (exponent < 0) return `0.${"0".repeat(-exponent - 1)}${digits}`;
  return withPoint(digits.padEnd(exponent + 1, "0"), exponent + 1);
}

function withPoint(digits: string, at: number): string {
  return digits.length > at ? `${digits.slice(0, at)}.${digits.slice(at)}` : digits;
}

/**
 * C rounds halfway cases to even, while JavaScript rounds them up. Returns the digits if this makes
 * a difference.
 */
function roundsToEven(n: number): string | null {
  if (n > Number.MAX_SAFE_INTEGER || !Number.isInteger(n * halfwayUnit)) return null;
  const exact = n.toExponential(50);
  const kept = exact.slice(0, digitsMax + 1);
  const rest = exact.slice(digitsMax + 1);
  return /[02468]$/.test(kept) && /^50*e/.test(rest) ? kept : null;
}
