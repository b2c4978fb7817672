/**
 * HGET key field
 *
 * Reply: the value, or nil if the field or the key is absent. Complexity: O(1).
 * https://redis.io/docs/latest/commands/hget/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type Field, parseField } from "./fields.ts";

export const hget = defineCommand<Field>({
  name: "hget",
  code: 0,
  arity: 3,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  group: "hash",
  since: "2.0.0",
  summary: "Get the value of a hash field",
  complexity: "O(1)",
  parse: parseField,
  run({ db }, { key, field }, reply) {
    const value = db.hash(key).get(field);
    if (value === null) reply.nil();
    else reply.bulk(value);
  },
});
