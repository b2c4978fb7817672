/**
 * SETNX key value
 *
 * Reply: 1 if set, 0 if the key exists with any type.
 * https://redis.io/docs/latest/commands/setnx/
 * @module
 */
import { always, defineCommand } from "../command.ts";

interface Parsed {
  readonly key: Buffer;
  readonly value: Buffer;
}

export const setnx = defineCommand<Parsed>({
  name: "setnx",
  code: 0x0202,
  arity: 3,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "OW insert" }],
  cost: { changes: "replaces" },
  preload: { isShort: always },
  group: "string",
  since: "1.0.0",
  deprecated: { since: "2.6.12", use: "SET with NX" },
  summary: "Writes a string unless the key exists",
  complexity: "O(1)",
  arguments: "key@0 value",
  parse: (args) => ({ key: args.bytes(0), value: args.bytes(1) }),
  changesNothing: ({ db }, { key }) => db.exists(key),
  run({ db }, { key, value }, reply) {
    if (db.exists(key)) {
      reply.integer(0);
      return;
    }
    db.setString(key, value);
    db.notify("$", "set", key);
    reply.integer(1);
  },
});
