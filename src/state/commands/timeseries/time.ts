/**
 * The times of samples, which go up to 2^63 - 1. Real ones fit into a double, and a bigint for each
 * sample would make every range several times slower.
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import { type Args, parseInt64 } from "../args.ts";
import { smallInteger } from "../numbers.ts";

/** A number if it is a safe integer, otherwise a bigint. All comparisons are therefore exact. */
export type Time = number | bigint;

export const timeMax: Time = 2n ** 63n - 1n;

export function timeOf(value: bigint): Time {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : value;
}

export function plus(one: Time, other: Time): Time {
  if (typeof one === "number" && typeof other === "number" && Number.isSafeInteger(one + other))
    return one + other;
  return timeOf(BigInt(one) + BigInt(other));
}

export const minus = (one: Time, other: Time): Time => plus(one, -other);
export const earlier = (one: Time, other: Time): Time => (one < other ? one : other);
export const later = (one: Time, other: Time): Time => (one > other ? one : other);

/** Reads a little-endian u64. */
export function timeAt(view: DataView, at: number): Time {
  const high = view.getUint32(at + 4, true);
  return high < 2 ** 21 ? high * 2 ** 32 + view.getUint32(at, true) : view.getBigUint64(at, true);
}

export function putTime(view: DataView, at: number, time: Time, isLittleEndian = true): void {
  if (typeof time === "bigint") view.setBigUint64(at, time, isLittleEndian);
  else {
    view.setUint32(at + (isLittleEndian ? 0 : 4), time >>> 0, isLittleEndian);
    view.setUint32(at + (isLittleEndian ? 4 : 0), Math.floor(time / 2 ** 32), isLittleEndian);
  }
}

/** Divides time into buckets of equal length, one of which starts at `alignment`. */
export interface Grid {
  readonly duration: Time;
  readonly alignment: Time;
}

/** The start of the bucket that contains a time. That of the first bucket may be negative. */
export function bucketStart({ duration, alignment }: Grid, time: Time): Time {
  const distance = minus(time, alignment);
  const rest =
    typeof distance === "number" && typeof duration === "number"
      ? distance % duration
      : timeOf(BigInt(distance) % BigInt(duration));
  return minus(time, rest < 0 ? plus(rest, duration) : rest);
}

/** Argument n as a signed 64-bit integer, or null if it is none, or does not exist. */
export function integerAt(args: Args, n: number): Time | null {
  if (n >= args.count) return null;
  const small = smallInteger(args.buffer, args.start(n), args.end(n));
  if (!Number.isNaN(small)) return small;
  const long = parseInt64(args.buffer, args.start(n), args.end(n));
  return long === null ? null : timeOf(long);
}

export const seriesError = (text: string): CommandError => new CommandError(`ERR TSDB: ${text}`);

/** @throws CommandError with `problem`, unless argument n is a time. */
export function parseTime(args: Args, n: number, problem: string): Time {
  const time = integerAt(args, n);
  if (time === null || time < 0) throw seriesError(problem);
  return time;
}
