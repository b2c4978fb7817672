/**
 * HEXISTS key field
 *
 * Reply: 1 if the field exists, otherwise 0. Complexity: O(1).
 * https://redis.io/docs/latest/commands/hexists/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type Field, parseField } from "./fields.ts";

export const hexists = defineCommand<Field>({
  name: "hexists",
  code: 0,
  arity: 3,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RO" }],
  group: "hash",
  since: "2.0.0",
  summary: "Determine if a hash field exists",
  complexity: "O(1)",
  parse: parseField,
  run({ db }, { key, field }, reply) {
    reply.integer(db.hash(key).valueLength(field) >= 0 ? 1 : 0);
  },
});
