/**
 * HSTRLEN key field
 *
 * Reply: the length of the field's value in bytes; 0 if the field or the key is absent.
 * https://redis.io/docs/latest/commands/hstrlen/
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
  preload: { elements: { first: 1, step: 1 } },
  group: "hash",
  since: "3.2.0",
  summary: "Counts the bytes in the value of a field",
  complexity: "O(log N)",
  arguments: "key@0 field",
  parse: parseField,
  run({ db }, { key, field }, reply) {
    reply.integer(Math.max(0, db.hash(key).valueLength(field)));
  },
});
