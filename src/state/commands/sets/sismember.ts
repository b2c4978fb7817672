/**
 * SISMEMBER key member
 *
 * Reply: 1 if the set contains the member, else 0. Complexity: O(1).
 * https://redis.io/docs/latest/commands/sismember/
 * @module
 */
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";

export const sismember = defineCommand<Args>({
  name: "sismember",
  code: 0,
  arity: 3,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RO" }],
  group: "set",
  since: "1.0.0",
  summary: "Determine if a given value is a member of a set",
  complexity: "O(1)",
  parse: (args) => args,
  run({ db }, args, reply) {
    reply.integer(db.set(args.bytes(0)).has(args.bytes(1)) ? 1 : 0);
  },
});
