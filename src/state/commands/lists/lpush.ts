/**
 * LPUSH key element [element ...]
 *
 * Reply: the new length. The last element becomes the first of the list. Complexity: O(elements).
 * https://redis.io/docs/latest/commands/lpush/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type Elements, parseElements, push } from "./push.ts";

export const lpush = defineCommand<Elements>({
  name: "lpush",
  code: 0x0601,
  arity: -3,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW insert" }],
  group: "list",
  since: "1.0.0",
  summary: "Prepend one or multiple elements to a list",
  complexity:
    "O(1) for each element added, so O(N) to add N elements when the command is called with " +
    "multiple arguments.",
  parse: parseElements,
  run: ({ db }, elements, reply) => push(db, elements, "left", reply),
});
