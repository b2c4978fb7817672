/**
 * BRPOPLPUSH source destination timeout
 *
 * BLMOVE source destination RIGHT LEFT timeout. Complexity: O(1).
 * https://redis.io/docs/latest/commands/brpoplpush/
 * @module
 */
import { defineBlocking, timeoutAt } from "../blocking.ts";
import { type BlockingMove, waitsForMove } from "./move.ts";

export const brpoplpush = defineBlocking<BlockingMove>({
  name: "brpoplpush",
  code: 0x0611,
  arity: 4,
  flags: ["write", "denyoom", "noscript", "blocking"],
  keys: { first: 1, last: 2, step: 1 },
  keySpecs: [
    { flags: "RW access delete", keys: { first: 1, last: 1, step: 1 } },
    { flags: "RW insert", keys: { first: 2, last: 2, step: 1 } },
  ],
  group: "list",
  since: "2.2.0",
  summary:
    "Pop an element from a list, push it to another list and return it; " +
    "or block until one is available",
  complexity: "O(1)",
  parse: (args) => ({
    source: args.bytes(0),
    target: args.bytes(1),
    from: "right",
    to: "left",
    timeoutMs: timeoutAt(args, 2),
  }),
  waits: waitsForMove,
});
