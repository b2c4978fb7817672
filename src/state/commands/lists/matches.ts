/**
 * Finds the elements of a list that equal an argument.
 * @module
 */

import type { Budget } from "../../keyspace/budget.ts";
import { commandPrice } from "../../keyspace/budget.ts";
import type { ListView } from "../../keyspace/collections.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { Args } from "../args.ts";

interface Search {
  /** From the last element to the first. */
  readonly backwards: boolean;
  /** Number of matches to skip. */
  readonly skipped?: number;
  /** Maximum number of matches to return. */
  readonly countMax: number;
  /** Maximum number of elements to compare. */
  readonly visitsMax?: number;
}

/** Positions of the matches, in search order. */
export function matchesOf(
  budget: Budget,
  list: ListView,
  element: Buffer,
  { backwards, skipped = 0, countMax, visitsMax = Infinity }: Search,
): number[] {
  const found: number[] = [];
  let left = skipped;
  const add = (position: number): boolean => {
    if (left-- > 0) return true;
    budget.pay(commandPrice.listPosition);
    return found.push(position) < countMax;
  };
  budget.reading(() => list.search(element, backwards, Math.min(visitsMax, list.length), add));
  return found;
}

/** Position of the first match, or -1. */
export function firstMatch(budget: Budget, list: ListView, element: Buffer): number {
  return matchesOf(budget, list, element, { backwards: false, countMax: 1 })[0] ?? -1;
}

/**
 * Parses a count whose sign gives the direction. The smallest integer is rejected. @throws
 * CommandError
 */
export function signedCountAt(args: Args, i: number): number {
  const count = args.long(i);
  if (count <= -(2 ** 63) && args.int64(i) === -(2n ** 63n))
    throw new CommandError(
      "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807",
    );
  return count;
}
