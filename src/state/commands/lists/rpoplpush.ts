/**
 * RPOPLPUSH source destination
 *
 * LMOVE source destination RIGHT LEFT.
 * https://redis.io/docs/latest/commands/rpoplpush/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type Move, moveElement } from "./move.ts";

export const rpoplpush = defineCommand<Move>({
  name: "rpoplpush",
  code: 0x060c,
  arity: 3,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: 2, step: 1 },
  keySpecs: [
    { flags: "RW access delete", keys: { first: 1, last: 1, step: 1 } },
    { flags: "RW insert", keys: { first: 2, last: 2, step: 1 } },
  ],
  preload: { elements: "tail" },
  group: "list",
  since: "1.2.0",
  summary: "Works like LMOVE with RIGHT LEFT",
  complexity: "O(log N)",
  arguments: "source@0 destination@1",
  deprecated: { since: "6.2.0", use: "LMOVE" },
  parse: (args) => ({
    source: args.bytes(0),
    target: args.bytes(1),
    from: "right",
    to: "left",
  }),
  run: ({ db }, move, reply) => moveElement(db, move, reply),
});
