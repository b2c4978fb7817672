/**
 * The range of LRANGE and LTRIM. Positions start at 0, negative ones count from the end. Both ends
 * are inclusive, and the range is clamped to the list.
 * @module
 */
import type { Args } from "../args.ts";

export interface ListRange {
  readonly key: Buffer;
  readonly start: number;
  readonly stop: number;
}

export function parseRange(args: Args): ListRange {
  return { key: args.bytes(0), start: args.long(1), stop: args.long(2) };
}

/** The range in a list of this length; `from` is 0 if it is empty. */
export function rangeIn(
  { start, stop }: ListRange,
  length: number,
): { readonly from: number; readonly count: number } {
  const from = Math.max(0, start < 0 ? start + length : start);
  const end = Math.min(length, (stop < 0 ? stop + length : stop) + 1);
  return from < end ? { from, count: end - from } : { from: 0, count: 0 };
}
