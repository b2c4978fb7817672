/**
 * Random elements for HRANDFIELD, SRANDMEMBER and ZRANDMEMBER: a positive count asks for distinct
 * elements, and a negative one allows repetitions. Every element is equally likely.
 * @module
 */

import type { Keyspace } from "../keyspace/api.ts";
import { price } from "../keyspace/budget.ts";
import { CommandError } from "../keyspace/errors.ts";
import type { Args } from "./args.ts";

const int64Max = 2n ** 63n - 1n;
const outOfRange = "ERR value is out of range";
const notACount = `${outOfRange}, value must between -${int64Max} and ${int64Max}`;
/** Maximum number of elements with repetitions. Redis sends them until its memory is full. */
const repetitionsMax = 2 ** 20;

/** Parses a count. @throws CommandError */
export function pickCount(args: Args, i: number): bigint {
  const count = args.int64(i);
  if (count < -int64Max) throw new CommandError(notACount);
  return count;
}

/**
 * Refuses a count that is too large. Redis does this after checking the other arguments.
 * @param perElement - Values in the reply for one element: 1 or 2.
 * @throws CommandError
 */
export function checkedPicks(count: bigint, perElement: 1 | 2): number {
  if (count < -repetitionsMax || count > int64Max / BigInt(perElement))
    throw new CommandError(outOfRange);
  return Number(count);
}

/** Number of elements that `eachPick` chooses. */
export function picksOf(length: number, count: number): number {
  if (length === 0) return 0;
  return count < 0 ? -count : Math.min(count, length);
}

/** Calls `visit` with ranges of positions below `length`, which contain the chosen elements. */
export function eachPick(
  keyspace: Keyspace,
  length: number,
  count: number,
  visit: (from: number, count: number) => void,
): void {
  if (length === 0 || count === 0) return;
  keyspace.budget.pay(
    count >= length ? 0 : Math.abs(count) * (count < 0 ? price.search : price.kept),
  );
  if (count >= length) {
    visit(0, length);
    return;
  }
  for (let n = 0; n < -count; n++) visit(keyspace.random(length), 1);
  if (count < 0) return;
  // Floyd's algorithm: each step adds one of the first `last + 1` positions.
  const chosen = new Set<number>();
  for (let last = length - count; last < length; last++) {
    const position = keyspace.random(last + 1);
    const added = chosen.has(position) ? last : position;
    chosen.add(added);
    visit(added, 1);
  }
}
