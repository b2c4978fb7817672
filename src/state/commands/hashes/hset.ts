/**
 * HSET key field value [field value ...]
 *
 * Reply: the number of new fields. The last value of a repeated field counts.
 * Complexity: O(fields). https://redis.io/docs/latest/commands/hset/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type Fields, parseFields, setFields } from "./fields.ts";

export const hset = defineCommand<Fields>({
  name: "hset",
  code: 0x0501,
  arity: -4,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW update" }],
  group: "hash",
  since: "2.0.0",
  summary: "Set the string value of a hash field",
  complexity:
    "O(1) for each field/value pair added, so O(N) to add N field/value pairs when the " +
    "command is called with multiple field/value pairs.",
  parse: (args) => parseFields(args, "hset"),
  run: ({ db }, fields, reply) => reply.integer(setFields(db, fields)),
});
