/**
 * The `FIELDS numfields field [field ...]` argument of the field expiration commands.
 * @module
 */
import type { Database } from "../../keyspace/api.ts";
import type { HashView } from "../../keyspace/collections.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { fieldExpireAtMax } from "../../keyspace/pages/field-value.ts";
import type { Args } from "../args.ts";
import type { CommandContext, KeyPreload } from "../command.ts";
import { badExpire } from "../errors.ts";
import { type ExpireUnit, expireAtOf } from "../expiry.ts";
import type { Fields } from "./fields.ts";

/** The fields are arguments [first, end). */
export interface FieldRange {
  readonly first: number;
  readonly end: number;
}

/** Redis checks the type of the key first, so these commands read their options in `run`. */
export const keyAndRest = (args: Args): Fields => ({ key: args.bytes(0), args });

/**
 * `preload.keys` of a write that sets an expiry. Only its dry run loads the index of hashes with
 * expiring fields.
 */
export function preloadTimed({ db }: CommandContext, { key }: Fields, needs: KeyPreload): void {
  needs.read(db, key);
  needs.requestDryRun(true);
}

/** Reads the fields of a command without options. @throws CommandError */
export function onlyFields(args: Args): FieldRange {
  if (!args.is(1, "fields"))
    throw new CommandError("ERR Mandatory argument FIELDS is missing or not at the right position");
  const count = args.integer(2, "ERR Number of fields must be a positive integer", 1, 2 ** 63);
  if (count !== args.count - 3)
    throw new CommandError("ERR The `numfields` parameter must match the number of arguments");
  return { first: 3, end: args.count };
}

/**
 * Reads the fields after the word FIELDS at `at`, among other options.
 * @param width - Arguments per field.
 * @param countError - The reply if the number is not positive.
 * @throws CommandError
 */
export function fieldsAt(args: Args, at: number, width: 1 | 2, countError: string): FieldRange {
  const first = at + 2;
  const end = at + 2 + width * args.integer(at + 1, countError, 1, 2 ** 31 - 1);
  if (end > args.count) throw new CommandError("ERR wrong number of arguments");
  return { first, end };
}

export const repeatedFields = () => new CommandError("ERR FIELDS keyword specified multiple times");
export const missingFields = () => new CommandError("ERR missing FIELDS argument");
export const unknownArgument = (args: Args, at: number) =>
  new CommandError(`ERR unknown argument: ${args.beginningInC(at, 1024)}`);

/** The time in argument `at`, in ms since 1970. It is at least 1. @throws CommandError */
export function fieldTime(
  args: Args,
  at: number,
  unit: ExpireUnit,
  nowMs: number,
  command: string,
): number {
  const value = args.int64(at);
  if (value < 0n) throw new CommandError("ERR invalid expire time, must be >= 0");
  const expireAt = expireAtOf(value, unit, nowMs, command);
  if (expireAt > fieldExpireAtMax) throw badExpire(command);
  return Math.max(1, expireAt);
}

/**
 * Checks that the request can afford to read the values of the fields, and to write them again.
 * @throws OverBudget
 */
export function requireValueBudget(
  db: Database,
  hash: HashView,
  args: Args,
  range: FieldRange,
): void {
  let bytes = 0;
  db.budget.reading(() => {
    for (let at = range.first; at < range.end; at++)
      bytes += Math.max(0, hash.valueLength(args.bytes(at)));
  });
  db.budget.need(0, bytes);
}

/** Changes the expiry of an existing field; 0 removes it. A time in the past deletes the field. */
export function changeExpiry(db: Database, hash: HashView, field: Buffer, expireAt: number): void {
  if (expireAt !== 0 && expireAt <= db.nowMs) hash.delete(field);
  else hash.set(field, Buffer.from(hash.get(field) as Buffer), expireAt);
}

/** Reports the events of `changeExpiry`, after all fields. */
export function notifyExpiry(
  db: Database,
  hash: HashView,
  key: Buffer,
  expireAt: number,
  fields: readonly Buffer[],
): void {
  db.notify(
    "h",
    expireAt === 0 ? "hpersist" : expireAt <= db.nowMs ? "hdel" : "hexpire",
    key,
    fields,
  );
  if (!hash.exists) db.notify("g", "del", key);
}
