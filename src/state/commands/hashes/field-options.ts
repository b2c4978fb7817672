/**
 * The options of HGETEX and HSETEX, which may appear before or after the fields.
 * @module
 */
import { keptExpiry } from "../../keyspace/collections.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { Args } from "../args.ts";
import { syntaxError } from "../errors.ts";
import { unitEx, unitExat, unitPx, unitPxat } from "../expiry.ts";
import {
  type FieldRange,
  fieldsAt,
  fieldTime,
  missingFields,
  repeatedFields,
  unknownArgument,
} from "./named-fields.ts";

interface FieldOptions {
  readonly range: FieldRange;
  /**
   * In ms since 1970. It is 0 for PERSIST, `keptExpiry` for KEEPTTL, and null if no expiry option
   * was given.
   */
  readonly expireAt: number | null;
  /** FXX: true. FNX: false. */
  readonly mustExist: boolean | null;
  /** The same for the key, with Valkey's XX and NX. */
  readonly keyMustExist: boolean | null;
}

const units = Object.entries({ ex: unitEx, px: unitPx, exat: unitExat, pxat: unitPxat });

/** The syntax of the four options that take a time. */
export const timeOptions =
  "seconds:integer=EX|milliseconds:integer=PX|unix-time-seconds:unix-time=EXAT|" +
  "unix-time-milliseconds:unix-time=PXAT";

/** @throws CommandError */
export function fieldOptions(
  args: Args,
  nowMs: number,
  command: "hgetex" | "hsetex",
): FieldOptions {
  const sets = command === "hsetex";
  const timeless = sets ? "keepttl" : "persist";
  const onlyOne = (names: string) =>
    new CommandError(`ERR Only one of ${names} arguments can be specified`);
  let range: FieldRange | null = null;
  let expireAt: number | null = null;
  let mustExist: boolean | null = null;
  let keyMustExist: boolean | null = null;
  for (let at = 1; at < args.count; at++) {
    const unit = units.find(([name]) => args.is(at, name))?.[1];
    if (args.is(at, "fields")) {
      if (range !== null) throw repeatedFields();
      if (at + 1 >= args.count) throw new CommandError("ERR wrong number of arguments");
      range = fieldsAt(args, at, sets ? 2 : 1, "ERR invalid number of fields");
      at = range.end - 1;
    } else if (unit !== undefined || args.is(at, timeless)) {
      if (expireAt !== null) throw onlyOne(`EX, PX, EXAT, PXAT or ${timeless.toUpperCase()}`);
      if (unit === undefined) expireAt = sets ? keptExpiry : 0;
      else if (++at < args.count) expireAt = fieldTime(args, at, unit, nowMs, command);
      else throw new CommandError("ERR missing expire time");
    } else if (sets && (args.is(at, "fxx") || args.is(at, "fnx"))) {
      if (mustExist !== null) throw onlyOne("FXX or FNX");
      mustExist = args.is(at, "fxx");
    } else if (sets && (args.is(at, "xx") || args.is(at, "nx"))) {
      if (keyMustExist === args.is(at, "nx")) throw syntaxError();
      keyMustExist = args.is(at, "xx");
    } else throw unknownArgument(args, at);
  }
  if (range === null) throw missingFields();
  return { range, expireAt, mustExist, keyMustExist };
}
