/**
 * SISMEMBER key member
 *
 * Reply: 1 if the set contains the member, else 0.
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
  preload: { elements: { first: 1, step: 1 } },
  group: "set",
  since: "1.0.0",
  summary: "Checks whether a set has a member",
  complexity: "O(log N)",
  arguments: "key@0 member",
  parse: (args) => args,
  run({ db }, args, reply) {
    reply.integer(db.set(args.bytes(0)).has(args.bytes(1)) ? 1 : 0);
  },
});
