/**
 * LMOVE source destination LEFT | RIGHT LEFT | RIGHT
 *
 * Removes an element from one end of the source and adds it to an end of the destination, which may
 * be the same list. Reply: the element, or nil if the source is absent.
 * https://redis.io/docs/latest/commands/lmove/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type Move, moveElement } from "./move.ts";
import { sideAt } from "./sides.ts";

export const lmove = defineCommand<Move>({
  name: "lmove",
  code: 0x060b,
  arity: 5,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: 2, step: 1 },
  keySpecs: [
    { flags: "RW access delete", keys: { first: 1, last: 1, step: 1 } },
    { flags: "RW insert", keys: { first: 2, last: 2, step: 1 } },
  ],
  group: "list",
  since: "6.2.0",
  summary: "Moves an element from one end of a list to either end of another",
  complexity: "O(log N)",
  arguments: "source@0 destination@1 wherefrom{left=|right=} whereto{left=|right=}",
  parse: (args) => ({
    source: args.bytes(0),
    target: args.bytes(1),
    from: sideAt(args, 2),
    to: sideAt(args, 3),
  }),
  run: ({ db }, move, reply) => moveElement(db, move, reply),
});
