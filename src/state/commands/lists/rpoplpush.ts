/**
 * RPOPLPUSH source destination
 *
 * LMOVE source destination RIGHT LEFT. Complexity: O(1).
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
  group: "list",
  since: "1.2.0",
  summary: "Remove the last element in a list, prepend it to another list and return it",
  complexity: "O(1)",
  parse: (args) => ({
    source: args.bytes(0),
    target: args.bytes(1),
    from: "right",
    to: "left",
  }),
  run: ({ db }, move, reply) => moveElement(db, move, reply),
});
