/**
 * Compares values in canonical JSON text, for filters and JSON.ARRINDEX.
 * @module
 */

import { sameBytes } from "../../base/bytes.ts";
import { type Budget, jsonPrice, price } from "../keyspace/budget.ts";
import { findMember, membersOf, sortedByName } from "./members.ts";
import { Children, openArray, openObject, type Range } from "./text.ts";
import { integerOf, isTrue, kindOf, numberOf, startsNumber, stringOf } from "./values.ts";

/**
 * True if two values are the same, whatever the order of their members. An integer never equals a
 * double here, as in Redis.
 * @throws OverBudget
 */
export function areEqual(
  text: Buffer,
  one: Range,
  otherText: Buffer,
  other: Range,
  budget: Budget,
): boolean {
  const length = one.end - one.start;
  const first = text[one.start];
  budget.pay(price.comparison);
  if (length !== other.end - other.start || first !== otherText[other.start]) return false;
  budget.pay(length * price.examinedByte);
  if (sameBytes(text, one.start, otherText, other.start, length)) return true;
  if (first === openObject) {
    // The lengths are equal, so if all members are found, the other object has no further ones.
    const sorted = sortedByName(otherText, membersOf(otherText, other.start, budget), budget);
    return membersOf(text, one.start, budget).every((member) => {
      const found = findMember(otherText, sorted, text, member, budget);
      return found !== null && areEqual(text, member, otherText, found, budget);
    });
  }
  if (first !== openArray) return false;
  const elements = new Children(text, one.start, budget);
  const others = new Children(otherText, other.start, budget);
  while (elements.next())
    if (!others.next() || !areEqual(text, elements, otherText, others, budget)) return false;
  return true;
}

/**
 * Orders two numbers, strings or booleans. Arrays, objects and nulls can only be equal.
 * @returns a negative number, 0 or a positive number; NaN if the values have no order.
 * @throws OverBudget
 */
export function compareValues(
  text: Buffer,
  one: Range,
  otherText: Buffer,
  other: Range,
  budget: Budget,
): number {
  const kind = kindOf(text, one);
  const otherKind = kindOf(otherText, other);
  if (startsNumber(text[one.start]) && startsNumber(otherText[other.start])) {
    budget.pay(jsonPrice.conversion);
    const difference = numberOf(text, one) - numberOf(otherText, other);
    if (difference !== 0 || kind !== "integer" || otherKind !== "integer") return difference;
    return Number(integerOf(text, one) - integerOf(otherText, other));
  }
  if (kind !== otherKind) return Number.NaN;
  if (kind === "boolean") return Number(isTrue(text, one)) - Number(isTrue(otherText, other));
  if (kind !== "string") return areEqual(text, one, otherText, other, budget) ? 0 : Number.NaN;
  const bytes = one.end - one.start + other.end - other.start;
  budget.pay(jsonPrice.conversion + bytes * jsonPrice.parsedByte);
  return Buffer.compare(stringOf(text, one), stringOf(otherText, other));
}
