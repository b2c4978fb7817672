/**
 * Finds the elements of a list that equal an argument.
 * @module
 */

import { type Budget, price } from "../../keyspace/budget.ts";
import type { ListView, MemberVisitor } from "../../keyspace/collections.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { Args } from "../args.ts";

/** Units for a position in the result. */
const foundUnits = 20;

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

function equals(element: Buffer, buffer: Buffer, start: number, end: number): boolean {
  if (end - start !== element.length) return false;
  for (let i = 0; i < element.length; i++) if (buffer[start + i] !== element[i]) return false;
  return true;
}

/** Positions of the matches, in search order. */
export function matchesOf(
  budget: Budget,
  list: ListView,
  element: Buffer,
  { backwards, skipped = 0, countMax, visitsMax = Infinity }: Search,
): number[] {
  const found: number[] = [];
  const step = backwards ? -1 : 1;
  const first = backwards ? list.length - 1 : 0;
  let at = first;
  let left = skipped;
  const visitor: MemberVisitor = (buffer, start, end) => {
    if (end - start === element.length) budget.pay(element.length * price.examinedByte);
    if (equals(element, buffer, start, end)) {
      if (left > 0) left--;
      else {
        budget.pay(foundUnits);
        found.push(at);
      }
    }
    at += step;
    return found.length < countMax;
  };
  const visits = Math.min(visitsMax, list.length);
  budget.reading(() => {
    if (backwards) list.visitBackwards(first, visits, visitor, element.length);
    else list.visit(first, visits, visitor, element.length);
  });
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
