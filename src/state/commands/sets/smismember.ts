/**
 * SMISMEMBER key member [member ...]
 *
 * Reply: an array with 1 for each member that the set contains, and 0 for each that it does not.
 * https://redis.io/docs/latest/commands/smismember/
 * @module
 */
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";

export const smismember = defineCommand<Args>({
  name: "smismember",
  code: 0,
  arity: -3,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  preload: { elements: { first: 1, step: 1 } },
  group: "set",
  since: "6.2.0",
  summary: "Checks for each of several members whether a set has it",
  complexity: "O(log N) per member",
  arguments: "key@0 member*",
  parse: (args) => args,
  run({ db }, args, reply) {
    const set = db.set(args.bytes(0));
    reply.array(args.count - 1);
    for (let i = 1; i < args.count; i++) reply.integer(set.has(args.bytes(i)) ? 1 : 0);
  },
});
