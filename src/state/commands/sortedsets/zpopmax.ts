/**
 * ZPOPMAX key [count]
 *
 * Removes the members with the highest scores; without count, one member. Reply: an array of
 * members and scores; with count and RESP3, an array for each member. Complexity: O(log N) per
 * member. https://redis.io/docs/latest/commands/zpopmax/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type PopCall, parsePop, pop } from "./popping.ts";

export const zpopmax = defineCommand<PopCall>({
  name: "zpopmax",
  code: 0x0808,
  arity: -2,
  flags: ["write", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW access delete" }],
  frees: true,
  group: "sorted-set",
  since: "5.0.0",
  summary: "Remove and return members with the highest scores in a sorted set",
  complexity:
    "O(log(N)*M) with N being the number of elements in the sorted set, and M being the " +
    "number of elements popped.",
  parse: parsePop,
  run: ({ db }, call, reply) => pop(db, call, "max", reply),
});
