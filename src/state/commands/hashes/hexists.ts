/**
 * HEXISTS key field
 *
 * Reply: 1 if the field exists, otherwise 0.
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
  preload: { elements: { first: 1, step: 1 } },
  group: "hash",
  since: "2.0.0",
  summary: "Checks whether a hash has a field",
  complexity: "O(log N)",
  arguments: "key@0 field",
  parse: parseField,
  run({ db }, { key, field }, reply) {
    reply.integer(db.hash(key).valueLength(field) >= 0 ? 1 : 0);
  },
});
