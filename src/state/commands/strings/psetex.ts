/**
 * PSETEX key milliseconds value
 *
 * Reply: OK.
 * https://redis.io/docs/latest/commands/psetex/
 * @module
 */
import { always, defineCommand } from "../command.ts";
import { positiveExpireAtOf, unitPx } from "../expiry.ts";

interface Parsed {
  readonly key: Buffer;
  readonly time: bigint;
  readonly value: Buffer;
}

export const psetex = defineCommand<Parsed>({
  name: "psetex",
  code: 0x0204,
  arity: 4,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "OW update" }],
  cost: { changes: "replaces" },
  group: "string",
  since: "2.6.0",
  deprecated: { since: "2.6.12", use: "SET with PX" },
  summary: "Writes a string with a lifetime in milliseconds",
  complexity: "O(1)",
  arguments: "key@0 milliseconds:integer value",
  parse: (args) => ({ key: args.bytes(0), time: args.int64(1), value: args.bytes(2) }),
  preload: { readsNothing: always },
  run({ db }, { key, time, value }, reply) {
    const expireAt = positiveExpireAtOf(time, unitPx, db.nowMs, "psetex");
    db.setString(key, value, { expireAt });
    db.notify("$", "set", key);
    db.notify("g", "expire", key);
    reply.ok();
  },
});
