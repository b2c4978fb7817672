/**
 * RPUSH key element [element ...]
 *
 * Reply: the new length. Complexity: O(elements). https://redis.io/docs/latest/commands/rpush/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type Elements, parseElements, push } from "./push.ts";

export const rpush = defineCommand<Elements>({
  name: "rpush",
  code: 0x0602,
  arity: -3,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW insert" }],
  group: "list",
  since: "1.0.0",
  summary: "Append one or multiple elements to a list",
  complexity:
    "O(1) for each element added, so O(N) to add N elements when the command is called with " +
    "multiple arguments.",
  parse: parseElements,
  run: ({ db }, elements, reply) => push(db, elements, "right", reply),
});
