/**
 * Ranges of bytes or bits within a string, for BITCOUNT and BITPOS. Negative positions count from
 * the end; both ends are included.
 * @module
 */
import type { Args } from "../args.ts";
import { syntaxError } from "../errors.ts";

/** Positions in bits, both included. The span is empty if `last` is below `first`. */
export interface Span {
  readonly first: number;
  readonly last: number;
}

/** A range as given by a client. */
export interface GivenRange {
  readonly start: number;
  readonly end: number;
  /** The positions count bits, not bytes. */
  readonly bits: boolean;
}

/** True if argument i is BIT, false if it is BYTE. @throws CommandError */
export function unitIsBit(args: Args, i: number): boolean {
  if (args.is(i, "bit")) return true;
  if (args.is(i, "byte")) return false;
  throw syntaxError();
}

/** @param bytes - Length of the string. */
export function spanOf({ start, end, bits }: GivenRange, bytes: number): Span {
  const total = bits ? bytes * 8 : bytes;
  const first = Math.max(0, start < 0 ? start + total : start);
  const last = Math.min(total - 1, Math.max(0, end < 0 ? end + total : end));
  return bits ? { first, last } : { first: first * 8, last: last * 8 + 7 };
}
