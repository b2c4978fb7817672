/**
 * SETEX key seconds value
 *
 * Reply: OK.
 * https://redis.io/docs/latest/commands/setex/
 * @module
 */
import { always, defineCommand } from "../command.ts";
import { positiveExpireAtOf, unitEx } from "../expiry.ts";

interface Parsed {
  readonly key: Buffer;
  readonly time: bigint;
  readonly value: Buffer;
}

export const setex = defineCommand<Parsed>({
  name: "setex",
  code: 0x0203,
  arity: 4,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "OW update" }],
  cost: { changes: "replaces" },
  group: "string",
  since: "2.0.0",
  deprecated: { since: "2.6.12", use: "SET with EX" },
  summary: "Writes a string with a lifetime in seconds",
  complexity: "O(1)",
  arguments: "key@0 seconds:integer value",
  parse: (args) => ({ key: args.bytes(0), time: args.int64(1), value: args.bytes(2) }),
  preload: { readsNothing: always },
  run({ db }, { key, time, value }, reply) {
    const expireAt = positiveExpireAtOf(time, unitEx, db.nowMs, "setex");
    db.setString(key, value, { expireAt });
    db.notify("$", "set", key);
    db.notify("g", "expire", key);
    reply.ok();
  },
});
