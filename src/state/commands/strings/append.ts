/**
 * APPEND key value
 *
 * Reply: the new length. Creates an absent key.
 * https://redis.io/docs/latest/commands/append/
 * @module
 */
import { defineCommand } from "../command.ts";
import { checkStringLength } from "../limits.ts";

interface Parsed {
  readonly key: Buffer;
  readonly value: Buffer;
}

export const append = defineCommand<Parsed>({
  name: "append",
  code: 0x0208,
  arity: 3,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW insert" }],
  group: "string",
  since: "2.0.0",
  summary: "Adds bytes at the end of a string",
  complexity: "O(added bytes)",
  arguments: "key@0 value",
  parse: (args) => ({ key: args.bytes(0), value: args.bytes(1) }),
  cost: { stringEnd: ({ value }, storedBytes) => storedBytes + value.length },
  run({ db }, { key, value }, reply) {
    const string = db.string(key);
    const { length } = string;
    if (!string.exists) {
      db.setString(key, value);
      db.notify("$", "append", key);
      reply.integer(value.length);
      return;
    }
    checkStringLength(length, value.length);
    string.write(length, value);
    db.notify("$", "append", key);
    reply.integer(length + value.length);
  },
});
