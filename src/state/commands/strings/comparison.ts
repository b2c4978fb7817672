/**
 * The conditions of SET and DELEX that compare a string: IFEQ and IFNE with a value, IFDEQ and
 * IFDNE with the reply of DIGEST.
 * @module
 */
import type { Database } from "../../keyspace/api.ts";
import { type Budget, price } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { Args } from "../args.ts";
import { xxh3, xxh3Units } from "../xxh3.ts";

export const comparisons = ["ifeq", "ifne", "ifdeq", "ifdne"] as const;
export type Comparison = (typeof comparisons)[number];

const digestLength = 16;

/** The comparison that argument i selects. */
export const comparisonAt = (args: Args, i: number): Comparison | undefined =>
  comparisons.find((word) => args.is(i, word));

/** @throws OverBudget */
export function digestOf(budget: Budget, value: Buffer): string {
  budget.pay(xxh3Units(value.length));
  return xxh3(value);
}

/**
 * An absent key never compares equal.
 * @throws CommandError for a digest of the wrong length, if the key exists.
 */
export function holds(db: Database, key: Buffer, comparison: Comparison, given: Buffer): boolean {
  const wantsEqual = comparison === "ifeq" || comparison === "ifdeq";
  const { budget } = db;
  const isByValue = comparison === "ifeq" || comparison === "ifne";
  const value = db.getString(key, isByValue ? given.length : undefined);
  if (value === null) return !wantsEqual;
  if (isByValue) {
    budget.pay(given.length * price.copiedByte);
    return value.equals(given) === wantsEqual;
  }
  if (given.length !== digestLength)
    throw new CommandError(`ERR must be exactly ${digestLength} hexadecimal characters`);
  return (digestOf(budget, value) === given.toString("latin1").toLowerCase()) === wantsEqual;
}
