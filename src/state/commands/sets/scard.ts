/**
 * SCARD key
 *
 * Reply: the number of members; 0 if the key is absent.
 * https://redis.io/docs/latest/commands/scard/
 * @module
 */
import { defineCommand } from "../command.ts";

export const scard = defineCommand<Buffer>({
  name: "scard",
  code: 0,
  arity: 2,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RO" }],
  group: "set",
  since: "1.0.0",
  summary: "Counts the members of a set",
  complexity: "O(1)",
  arguments: "key@0",
  parse: (args) => args.bytes(0),
  run: ({ db }, key, reply) => reply.integer(db.set(key).length),
});
