/**
 * Finds the elements of a range as positions in the sorted set.
 * @module
 */
import type { SortedSetView } from "../../keyspace/collections.ts";
import type { ScoreBound } from "./bounds.ts";

/**
 * `count` elements starting at position `from`, or moving towards the first element if `reverse` is
 * set.
 */
export interface Part {
  readonly from: number;
  readonly count: number;
  readonly reverse: boolean;
}

/** LIMIT of ZRANGE. A negative offset selects nothing, a negative count everything. */
export interface Limit {
  readonly offset: number;
  readonly count: number;
}

export const noLimit: Limit = { offset: 0, count: -1 };

/** Elements from `start` to `stop`, both included. Negative positions count from the end. */
export function partByRank(length: number, start: number, stop: number, reverse: boolean): Part {
  const first = Math.max(0, start < 0 ? start + length : start);
  const last = Math.min(length - 1, stop < 0 ? stop + length : stop);
  const count = Math.max(0, last - first + 1);
  return { from: reverse ? length - 1 - first : first, count, reverse };
}

/** The part of the positions [from, to) that LIMIT selects. */
export function limitedPart(
  from: number,
  to: number,
  { offset, count }: Limit,
  reverse: boolean,
): Part {
  const rest = offset < 0 ? 0 : Math.max(0, to - from - offset);
  const chosen = count < 0 ? rest : Math.min(rest, count);
  return { from: reverse ? to - 1 - offset : from + offset, count: chosen, reverse };
}

export function partByScore(
  elements: SortedSetView,
  min: ScoreBound,
  max: ScoreBound,
  limit: Limit,
  reverse: boolean,
): Part {
  const from = elements.countBelow(min.score, min.exclusive);
  return limitedPart(from, elements.countBelow(max.score, !max.exclusive), limit, reverse);
}
