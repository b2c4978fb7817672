/**
 * HSTRLEN key field
 *
 * Reply: the length of the field's value in bytes; 0 if the field or the key is absent.
 * Complexity: O(1). https://redis.io/docs/latest/commands/hstrlen/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type Field, parseField } from "./fields.ts";

export const hstrlen = defineCommand<Field>({
  name: "hstrlen",
  code: 0,
  arity: 3,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RO" }],
  group: "hash",
  since: "3.2.0",
  summary: "Get the length of the value of a hash field",
  complexity: "O(1)",
  parse: parseField,
  run({ db }, { key, field }, reply) {
    reply.integer(Math.max(0, db.hash(key).valueLength(field)));
  },
});
