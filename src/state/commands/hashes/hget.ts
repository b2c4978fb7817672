/**
 * HGET key field
 *
 * Reply: the value, or nil if the field or the key is absent.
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
  preload: { elements: { first: 1, step: 1 } },
  group: "hash",
  since: "2.0.0",
  summary: "Reads one field of a hash",
  complexity: "O(log N)",
  arguments: "key@0 field",
  parse: parseField,
  run({ db }, { key, field }, reply) {
    const value = db.hash(key).get(field);
    if (value === null) reply.nil();
    else reply.bulk(value);
  },
});
