/**
 * The arithmetic of INCREX, with signed 64-bit integers or with the floats of INCRBYFLOAT. The
 * default bounds are the limits of the type.
 * @module
 */
import type { Budget } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { type Args, parseInt64 } from "../args.ts";
import { notAFloat, notAnInteger } from "../errors.ts";
import {
  addLongDouble,
  formatLongDouble,
  isLess,
  type LongDouble,
  longDoubleIn,
  longDoubleMax,
  longDoubleZero,
  negated,
  sumUnits,
} from "../long-double.ts";

/** Indices of the increment and the bounds in the arguments, or 0 if not given. */
export interface Places {
  byAt: number;
  lowerAt: number;
  upperAt: number;
  saturates: boolean;
}

/** Decimal strings. */
interface Outcome {
  readonly value: string;
  readonly added: string;
  /** The sum is out of bounds, and the value is unchanged. */
  readonly isRefused: boolean;
}

/** Adds to a stored number. Null counts as 0. @throws CommandError */
export type BoundedSum = (budget: Budget, stored: Buffer | null) => Outcome;

const wrongBounds = (): CommandError => new CommandError("ERR LBOUND can't be greater than UBOUND");

/** @throws CommandError for wrong arguments. */
export function integerSum(args: Args, { byAt, lowerAt, upperAt, saturates }: Places): BoundedSum {
  const number = (at: number, name: string, absent: bigint): bigint =>
    at === 0 ? absent : args.int64(at, `ERR ${name} is not an integer or out of range`);
  const by = number(byAt, "Increment", 1n);
  const lower = number(lowerAt, "LBOUND", -(2n ** 63n));
  const upper = number(upperAt, "UBOUND", 2n ** 63n - 1n);
  if (lower > upper) throw wrongBounds();
  return (_, stored) => {
    const old = stored === null ? 0n : parseInt64(stored, 0, stored.length);
    if (old === null) throw notAnInteger();
    const sum = old + by;
    const value = sum < lower ? lower : sum > upper ? upper : sum;
    if (value !== sum && !saturates) return { value: `${old}`, added: "0", isRefused: true };
    const added = value - old;
    if (BigInt.asIntN(64, added) !== added)
      throw new CommandError("ERR applied increment would overflow");
    return { value: `${value}`, added: `${added}`, isRefused: false };
  };
}

/** @throws CommandError for wrong arguments. */
export function floatSum(args: Args, { byAt, lowerAt, upperAt, saturates }: Places): BoundedSum {
  const number = (at: number, name: string, absent: LongDouble): LongDouble => {
    const value = at === 0 ? absent : longDoubleIn(args.bytes(at));
    if (value === null) throw new CommandError(`ERR ${name} is not a valid float`);
    return value;
  };
  const by = number(byAt, "Increment", longDoubleZero);
  if (by.infinite) throw new CommandError("ERR BYFLOAT increment cannot be Infinity");
  const lower = number(lowerAt, "LBOUND", negated(longDoubleMax));
  const upper = number(upperAt, "UBOUND", longDoubleMax);
  if (isLess(upper, lower)) throw wrongBounds();
  const boundUnits = sumUnits(lowerAt === 0 ? by : lower, upperAt === 0 ? by : upper);
  return (budget, stored) => {
    const old = stored === null ? longDoubleZero : longDoubleIn(stored);
    budget.pay(2 * (sumUnits(old, by) + boundUnits));
    if (old === null) throw notAFloat();
    if (old.infinite) throw new CommandError("ERR value cannot be Infinity");
    const sum = addLongDouble(old, by);
    const isHigh = sum === null ? !by.negative : isLess(upper, sum);
    const value = isHigh ? upper : sum === null || isLess(sum, lower) ? lower : sum;
    if (value !== sum && !saturates)
      return { value: formatLongDouble(old), added: "0", isRefused: true };
    const added = addLongDouble(value, negated(old));
    if (added === null) throw new CommandError("ERR applied increment would be Infinity");
    return { value: formatLongDouble(value), added: formatLongDouble(added), isRefused: false };
  };
}
