/**
 * Code shared by HEXPIRE, HPEXPIRE, HEXPIREAT and HPEXPIREAT. A field without expiry counts as
 * infinite for the conditions GT and LT.
 * @module
 */
import type { Reply } from "../../../resp/reply.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { Args } from "../args.ts";
import type { CommandContext } from "../command.ts";
import type { ExpireUnit } from "../expiry.ts";
import type { Fields } from "./fields.ts";
import {
  changeExpiry,
  type FieldRange,
  fieldsAt,
  fieldTime,
  keyAndRest,
  missingFields,
  notifyExpiry,
  preloadTimed,
  repeatedFields,
  requireValueBudget,
  unknownArgument,
} from "./named-fields.ts";

/** The parts of the definition that the four commands share. */
export const fieldExpiring = {
  arity: -6,
  flags: ["write", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW update" }],
  group: "hash",
  since: "7.4.0",
  complexity: "O(log N) per field",
  parse: keyAndRest,
  preload: { keys: preloadTimed },
} as const;

/** The syntax after the time. */
export const conditionAndFields =
  "condition?{nx=|xx=|gt=|lt=} fields=FIELDS{numfields:integer field*}";

/** Whether the expiry `old` (0 if there is none) may be changed to `wanted`. */
type Condition = (old: number, wanted: number) => boolean;

const conditions: Readonly<Record<string, Condition>> = {
  nx: (old) => old === 0,
  xx: (old) => old !== 0,
  gt: (old, wanted) => old !== 0 && wanted > old,
  lt: (old, wanted) => old === 0 || wanted < old,
};

function optionsOf(args: Args): { range: FieldRange; holds: Condition | undefined } {
  const named = new Set<string>();
  let range: FieldRange | null = null;
  for (let at = 2; at < args.count; at++) {
    const condition = Object.keys(conditions).find((name) => args.is(at, name));
    if (condition !== undefined) named.add(condition);
    else if (!args.is(at, "fields")) throw unknownArgument(args, at);
    else if (range !== null) throw repeatedFields();
    else if (at + 2 >= args.count)
      throw new CommandError("ERR FIELDS requires at least numfields and one field argument");
    else {
      range = fieldsAt(args, at, 1, "ERR Parameter `numFields` should be greater than 0");
      at = range.end - 1;
    }
  }
  if (range === null) throw missingFields();
  if (named.size > 1) throw new CommandError("ERR Multiple condition flags specified");
  return { range, holds: conditions[[...named][0]] };
}

/**
 * Replies with a number for each field: -2 if it is absent, 0 if the condition is false, 1 if the
 * expiry was set, and 2 if a time in the past has deleted the field.
 */
export function runFieldExpiring(
  { db }: CommandContext,
  { key, args }: Fields,
  reply: Reply,
  unit: ExpireUnit,
  command: string,
): void {
  const hash = db.hash(key);
  const expireAt = fieldTime(args, 1, unit, db.nowMs, command);
  const { range, holds } = optionsOf(args);
  requireValueBudget(db, hash, args, range);
  const changed: Buffer[] = [];
  reply.array(range.end - range.first);
  for (let at = range.first; at < range.end; at++) {
    const field = args.bytes(at);
    const old = hash.expireAt(field);
    if (old < 0 || holds?.(old, expireAt) === false) {
      reply.integer(old < 0 ? -2 : 0);
      continue;
    }
    changeExpiry(db, hash, field, expireAt);
    changed.push(field);
    reply.integer(expireAt <= db.nowMs ? 2 : 1);
  }
  if (changed.length > 0) notifyExpiry(db, hash, key, expireAt, changed);
}
