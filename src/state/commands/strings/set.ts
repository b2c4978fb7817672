/**
 * SET key value [NX | XX | IFEQ value | IFNE value | IFDEQ digest | IFDNE digest] [GET]
 * [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL]
 *
 * Reply: OK; nil if the condition prevented the write; with GET always the old value or nil.
 * https://redis.io/docs/latest/commands/set/
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import type { Database } from "../../keyspace/api.ts";
import { Args } from "../args.ts";
import { type CommandContext, defineCommand } from "../command.ts";
import { countingHits } from "../counted.ts";
import { unitExat, unitPxat } from "../expiry.ts";
import { comparisonAt, holds } from "./comparison.ts";
import { optionExpireAt, parseStringOptions, type StringOptions } from "./options.ts";

interface Parsed {
  args: Args;
  /** Undefined for a plain SET. */
  options: StringOptions | undefined;
}

/** Reused, because most writes are plain SETs. */
const parsed: Parsed = { args: new Args(), options: undefined };

function runPlain(db: Database, args: Args, reply: Reply): void {
  db.setPlain(args.buffer, args.start(0), args.end(0), args.start(1), args.end(1));
  db.notify("$", "set", args.bytes(0));
  reply.ok();
}

function isAllowed(db: Database, args: Args, options: StringOptions): boolean {
  const { condition, comparison, comparedAt } = options;
  const key = args.bytes(0);
  if (condition !== undefined && db.exists(key) !== (condition === "xx")) return false;
  if (comparison === undefined) return true;
  return holds(db, key, comparison, args.bytes(comparedAt));
}

function runWithOptions(
  { keyspace, db }: CommandContext,
  args: Args,
  options: StringOptions,
  reply: Reply,
): void {
  const key = args.bytes(0);
  const value = args.bytes(1);
  const expireAt = optionExpireAt(args, options, db.nowMs, "set");
  const old = options.get ? countingHits(keyspace, () => db.getString(key)) : null;
  const refused = !isAllowed(db, args, options);
  // Write the old value to the reply before any change, because it is a view.
  if (old !== null) reply.bulk(old);
  else if (options.get || refused) reply.nil();
  else reply.ok();
  if (refused) return;
  if (expireAt !== undefined && expireAt <= db.nowMs) {
    if (db.delete(key)) db.notify("g", "del", key);
    return;
  }
  if (expireAt !== undefined) db.setString(key, value, { expireAt });
  else if (options.keepTtl) db.setString(key, value, { keepTtl: true });
  else db.setString(key, value);
  db.notify("$", "set", key);
  if (expireAt !== undefined) db.notify("g", "expire", key);
}

export const set = defineCommand<Parsed>({
  name: "set",
  code: 0x0201,
  arity: -3,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [
    {
      flags: "RW access update variable_flags",
    },
  ],
  cost: { changes: "replaces" },
  group: "string",
  since: "1.0.0",
  summary: "Writes a string, optionally with a condition or an expiry",
  complexity: "O(1)",
  arguments:
    "key@0 value condition^2.6.12?{nx=|xx=|ifeq-value:string=IFEQ^8.4.0|" +
    "ifne-value:string=IFNE^8.4.0|ifdeq-digest:integer=IFDEQ^8.4.0|" +
    "ifdne-digest:integer=IFDNE^8.4.0} get=^6.2.0? expiration?{seconds:integer=EX^2.6.12|" +
    "milliseconds:integer=PX^2.6.12|unix-time-seconds:unix-time=EXAT^6.2.0|" +
    "unix-time-milliseconds:unix-time=PXAT^6.2.0|keepttl=^6.0.0}",
  keyFlags(args) {
    let flags = "OW update";
    for (let i = 2; i < args.count; i++) {
      if (args.is(i, "get")) return "RW access update";
      if (comparisonAt(args, i) !== undefined) flags = "RW update";
    }
    return flags;
  },
  parse(args) {
    parsed.args = args;
    parsed.options = args.count === 2 ? undefined : parseStringOptions(args, 2, "set");
    return parsed;
  },
  changesNothing: ({ db }, { args, options }) =>
    options?.condition === "nx" && db.exists(args.bytes(0)),
  preload: {
    isShort: ({ options }) => options?.get === false && options.comparison === undefined,
    readsNothing: ({ options }) => options === undefined,
    keys({ db }, { args, options }, needs) {
      if (options === undefined) return;
      const key = args.bytes(0);
      const { condition, comparison, get, keepTtl, unit } = options;
      if ((condition ?? comparison) !== undefined || get || keepTtl) needs.read(db, key);
      // A time in the past deletes the key.
      else if (unit === unitExat || unit === unitPxat) needs.deletes(db, key);
    },
  },
  run(context, { args, options }, reply) {
    if (options === undefined) runPlain(context.db, args, reply);
    else runWithOptions(context, args, options, reply);
  },
});
