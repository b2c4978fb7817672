/**
 * GETEX key [EX seconds | PX milliseconds | EXAT unix-time-seconds |
 * PXAT unix-time-milliseconds | PERSIST]
 *
 * Reply: the value or nil. Sets or removes the expiry; a time in the past deletes the key.
 * https://redis.io/docs/latest/commands/getex/
 * @module
 */
import { price } from "../../keyspace/budget.ts";
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { countingHits } from "../counted.ts";
import { optionExpireAt, parseStringOptions, type StringOptions } from "./options.ts";

interface Parsed {
  readonly key: Buffer;
  readonly args: Args;
  readonly options: StringOptions;
}

export const getex = defineCommand<Parsed>({
  name: "getex",
  code: 0x0206,
  arity: -2,
  flags: ["write", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW access update" }],
  group: "string",
  since: "6.2.0",
  summary: "Reads a string, and sets or removes its expiry",
  complexity: "O(1)",
  arguments:
    "key@0 expiration?{seconds:integer=EX|milliseconds:integer=PX|" +
    "unix-time-seconds:unix-time=EXAT|unix-time-milliseconds:unix-time=PXAT|persist=}",
  parse: (args) => ({ key: args.bytes(0), args, options: parseStringOptions(args, 1, "getex") }),
  run({ keyspace, db }, { key, args, options }, reply) {
    const value = countingHits(keyspace, () => db.getString(key));
    if (value === null) {
      reply.nil();
      return;
    }
    const expireAt = optionExpireAt(args, options, db.nowMs, "getex");
    db.budget.pay(value.length * price.copiedByte);
    if (expireAt !== undefined && expireAt <= db.nowMs) {
      reply.bulk(value);
      db.setExpireAt(key, expireAt);
      db.notify("g", "del", key);
      return;
    }
    // The budget may refuse the change, which leaves the value's bytes in place.
    if (expireAt !== undefined) {
      db.setExpireAt(key, expireAt);
      db.notify("g", "expire", key);
    } else if (options.persist && db.expireAt(key) > 0) {
      db.setExpireAt(key, 0);
      db.notify("g", "persist", key);
    }
    reply.bulk(value);
  },
});
