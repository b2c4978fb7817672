/**
 * LLEN key
 *
 * Reply: the number of elements; 0 if the key is absent.
 * https://redis.io/docs/latest/commands/llen/
 * @module
 */
import { defineCommand } from "../command.ts";

export const llen = defineCommand<Buffer>({
  name: "llen",
  code: 0,
  arity: 2,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RO" }],
  group: "list",
  since: "1.0.0",
  summary: "Counts the elements of a list",
  complexity: "O(1)",
  arguments: "key@0",
  parse: (args) => args.bytes(0),
  run: ({ db }, key, reply) => reply.integer(db.list(key).length),
});
