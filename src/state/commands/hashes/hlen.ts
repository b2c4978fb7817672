/**
 * HLEN key
 *
 * Reply: the number of fields; 0 if the key is absent.
 * https://redis.io/docs/latest/commands/hlen/
 * @module
 */
import { defineCommand } from "../command.ts";

export const hlen = defineCommand<Buffer>({
  name: "hlen",
  code: 0,
  arity: 2,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RO" }],
  group: "hash",
  since: "2.0.0",
  summary: "Counts the fields of a hash",
  complexity: "O(1)",
  arguments: "key@0",
  parse: (args) => args.bytes(0),
  run: ({ db }, key, reply) => reply.integer(db.hash(key).length),
});
