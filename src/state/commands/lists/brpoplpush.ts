/**
 * BRPOPLPUSH source destination timeout
 *
 * BLMOVE source destination RIGHT LEFT timeout.
 * https://redis.io/docs/latest/commands/brpoplpush/
 * @module
 */
import { defineBlocking, timeoutAt } from "../blocking.ts";
import { type BlockingMove, waitsForMove } from "./move.ts";

export const brpoplpush = defineBlocking<BlockingMove>({
  name: "brpoplpush",
  code: 0x0611,
  arity: 4,
  flags: ["write", "denyoom", "blocking"],
  keys: { first: 1, last: 2, step: 1 },
  keySpecs: [
    { flags: "RW access delete", keys: { first: 1, last: 1, step: 1 } },
    { flags: "RW insert", keys: { first: 2, last: 2, step: 1 } },
  ],
  preload: { elements: "tail" },
  group: "list",
  since: "2.2.0",
  summary: "Works like BLMOVE with RIGHT LEFT",
  complexity: "O(log N)",
  arguments: "source@0 destination@1 timeout:double",
  deprecated: { since: "6.2.0", use: "BLMOVE" },
  parse: (args) => ({
    source: args.bytes(0),
    target: args.bytes(1),
    from: "right",
    to: "left",
    timeoutMs: timeoutAt(args, 2),
  }),
  waits: waitsForMove,
});
