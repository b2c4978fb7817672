/**
 * Additions for INCR, HINCRBY and similar commands. Numbers of up to 15 digits are added without
 * BigInt, others exactly. The limits are those of a signed 64-bit integer, as in Redis.
 * @module
 */
import { CommandError } from "../keyspace/errors.ts";
import { type Args, parseInt64 } from "./args.ts";
import { integerBytes, smallInteger } from "./numbers.ts";

/** The longest text of a signed 64-bit integer. */
export const integerBytesMax = 20;
const int64Min = -(2n ** 63n);
const int64Max = 2n ** 63n - 1n;

/** Argument i as a number of at most 15 digits, or as a bigint. @throws CommandError */
export function addend(args: Args, i: number): number | bigint {
  const small = smallInteger(args.buffer, args.start(i), args.end(i));
  return Number.isNaN(small) ? args.int64(i) : small;
}

/**
 * Adds to a stored number.
 * @param value - Null counts as 0.
 * @param by - A number of at most 15 digits, or a bigint.
 * @param invalid - Error message if the value is not an integer.
 * @throws CommandError on overflow too.
 */
export function sumOf(value: Buffer | null, by: number | bigint, invalid: string): number | bigint {
  const old = value === null ? 0 : smallInteger(value, 0, value.length);
  if (typeof by === "number" && !Number.isNaN(old)) return old + by;
  const exact = value === null ? 0n : parseInt64(value, 0, value.length);
  if (exact === null) throw new CommandError(invalid);
  const sum = exact + BigInt(by);
  if (sum > int64Max || sum < int64Min)
    throw new CommandError("ERR increment or decrement would overflow");
  return sum;
}

/** Decimal text of a sum, valid until the next call. */
export function sumBytes(sum: number | bigint): Buffer {
  return typeof sum === "number" ? integerBytes(sum) : Buffer.from(sum.toString(), "latin1");
}
