/**
 * Parses the options of SET, MSETEX and GETEX: condition, reply and expiry. As in Redis, the
 * options are mutually exclusive, but each may be repeated.
 * @module
 */

import type { Args } from "../args.ts";
import { syntaxError } from "../errors.ts";
import {
  type ExpireUnit,
  positiveExpireAtOf,
  unitEx,
  unitExat,
  unitPx,
  unitPxat,
} from "../expiry.ts";
import { type Comparison, comparisonAt } from "./comparison.ts";

export interface StringOptions {
  readonly condition: "nx" | "xx" | undefined;
  readonly comparison: Comparison | undefined;
  /** Index of the argument of a comparison. */
  readonly comparedAt: number;
  readonly get: boolean;
  readonly keepTtl: boolean;
  readonly persist: boolean;
  /** Undefined if no expiry was given. */
  readonly unit: ExpireUnit | undefined;
  /** Index of the time in args. Parsed in `run`, because GETEX looks up the key first. */
  readonly timeAt: number;
}

/** The expiry option at this index, if it is followed by a time. */
export function unitAt(args: Args, at: number): ExpireUnit | undefined {
  if (at + 1 >= args.count) return undefined;
  if (args.is(at, "ex")) return unitEx;
  if (args.is(at, "px")) return unitPx;
  if (args.is(at, "exat")) return unitExat;
  return args.is(at, "pxat") ? unitPxat : undefined;
}

/** @param from - Index of the first option. */
export function parseStringOptions(
  args: Args,
  from: number,
  command: "set" | "msetex" | "getex",
): StringOptions {
  const isSet = command !== "getex";
  let condition: StringOptions["condition"];
  let comparison: Comparison | undefined;
  let comparedAt = 0;
  let get = false;
  let keepTtl = false;
  let persist = false;
  let unit: ExpireUnit | undefined;
  let timeAt = 0;
  for (let at = from; at < args.count; at++) {
    const next = unitAt(args, at);
    const clash = (unit !== undefined && unit !== next) || keepTtl || persist;
    // NX and XX may follow a comparison, but may not precede it.
    const mayCompare = command === "set" && condition === undefined && at + 1 < args.count;
    const named = mayCompare && next === undefined ? comparisonAt(args, at) : undefined;
    if (isSet && args.is(at, "nx") && condition !== "xx") condition = "nx";
    else if (isSet && args.is(at, "xx") && condition !== "nx") condition = "xx";
    else if (named !== undefined && (comparison ?? named) === named) {
      comparison = named;
      comparedAt = ++at;
    } else if (command === "set" && args.is(at, "get")) get = true;
    else if (isSet && args.is(at, "keepttl") && unit === undefined) keepTtl = true;
    else if (!isSet && args.is(at, "persist") && unit === undefined) persist = true;
    else if (next !== undefined && !clash) {
      unit = next;
      timeAt = ++at;
    } else throw syntaxError();
  }
  return { condition, comparison, comparedAt, get, keepTtl, persist, unit, timeAt };
}

/** Absolute expiry in ms; undefined if none was given. @throws CommandError */
export function optionExpireAt(
  args: Args,
  options: Pick<StringOptions, "unit" | "timeAt">,
  nowMs: number,
  command: string,
): number | undefined {
  if (options.unit === undefined) return undefined;
  return positiveExpireAtOf(args.int64(options.timeAt), options.unit, nowMs, command);
}
