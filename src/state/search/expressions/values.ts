/**
 * The values in expressions and in the rows of an aggregation, with their conversions and order.
 * @module
 */
import { type Budget, price } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { formatNumber, parseNumber } from "../text/numbers.ts";

/** A string has one character per byte. Lists are not nested. */
export type Value = Scalar | readonly Scalar[];
export type Scalar = null | number | string;
/** In an expression, a missing value is undefined, and differs from null. */
export type Operand = Value | undefined;

export const isList = (value: Value): value is readonly Scalar[] => Array.isArray(value);

/** The elements of a list, or the value itself. */
export const elementsOf = (value: Value): readonly Scalar[] => (isList(value) ? value : [value]);

/** Returns NaN for a value that is not a number and does not spell one. */
export function numberOrNaN(value: Value): number {
  if (typeof value === "number") return value;
  return typeof value === "string" ? parseNumber(value) : Number.NaN;
}

/** @throws CommandError if the value is not numeric. */
export function toNumber(value: Value): number {
  const number = numberOrNaN(value);
  if (Number.isNaN(number) && typeof value !== "number")
    throw new CommandError("Error converting a value to a number");
  return number;
}

export function toText(value: Value): string {
  if (isList(value)) return value.map(toText).join(",");
  return typeof value === "number" ? formatNumber(value) : (value ?? "");
}

export function isTrue(value: Operand): boolean {
  return typeof value === "number" ? value !== 0 : (value?.length ?? 0) > 0;
}

/** The approximate memory of a value in bytes, which also measures the work to process it. */
export function bytesOfValue(value: Value): number {
  if (isList(value)) return value.reduce<number>((sum, each) => sum + bytesOfValue(each), 16);
  return typeof value === "string" ? 24 + value.length : 16;
}

/** Charges for reading or creating a value. @throws OverBudget */
export function payForValue(budget: Budget, value: Value): void {
  budget.pay(bytesOfValue(value) * price.examinedByte);
}

/**
 * Null is less than any other value. A number is compared with a numeric string as a number, and
 * with any other string as text.
 */
export function compareValues(one: Value, other: Value): number {
  if (one === null || other === null) return Number(other === null) - Number(one === null);
  if (typeof one === "number" || typeof other === "number") {
    const left = numberOrNaN(one);
    const right = numberOrNaN(other);
    if (left === right) return 0;
    if (left < right) return -1;
    if (left > right) return 1;
  }
  const left = toText(one);
  const right = toText(other);
  if (left === right) return 0;
  return left < right ? -1 : 1;
}

/** The order of SORTBY, in which missing values come last in both directions. @throws OverBudget */
export function compareSortKeys(
  one: Value,
  other: Value,
  isDescending: boolean,
  budget: Budget,
): number {
  if (one === null || other === null) return Number(one === null) - Number(other === null);
  if (typeof one !== "number" || typeof other !== "number") {
    payForValue(budget, one);
    payForValue(budget, other);
  }
  return isDescending ? compareValues(other, one) : compareValues(one, other);
}
