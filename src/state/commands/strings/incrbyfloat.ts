/**
 * INCRBYFLOAT key increment
 *
 * Reply: the new number as text, without exponent and trailing zeros, with at most 17 digits after
 * the decimal point. An absent key counts as 0. The expiry does not change.
 * https://redis.io/docs/latest/commands/incrbyfloat/
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import { defineCommand } from "../command.ts";
import { notAFloat } from "../errors.ts";
import {
  addLongDouble,
  formatLongDouble,
  type LongDouble,
  longDoubleIn,
  longDoubleZero,
  sumUnits,
  textMax,
} from "../long-double.ts";

interface Parsed {
  readonly key: Buffer;
  /**
   * Null if it is not a number. As in Redis, this is reported only after the key's type has been
   * checked.
   */
  readonly by: LongDouble | null;
}

export const incrbyfloat = defineCommand<Parsed>({
  name: "incrbyfloat",
  code: 0x020e,
  arity: 3,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  group: "string",
  since: "2.6.0",
  summary: "Adds a decimal amount to the number in a string",
  complexity: "O(1)",
  arguments: "key@0 increment:double",
  parse: (args) => ({ key: args.bytes(0), by: longDoubleIn(args.bytes(1)) }),
  run({ db }, { key, by }, reply) {
    const value = db.getString(key, textMax);
    const old = value === null ? longDoubleZero : longDoubleIn(value);
    db.budget.pay(sumUnits(old, by));
    if (old === null || by === null) throw notAFloat();
    const sum = addLongDouble(old, by);
    if (sum === null) throw new CommandError("ERR increment would produce NaN or Infinity");
    const text = Buffer.from(formatLongDouble(sum), "latin1");
    db.setString(key, text, { keepTtl: true, isUpdate: true });
    db.notify("$", "incrbyfloat", key);
    reply.bulk(text);
  },
});
