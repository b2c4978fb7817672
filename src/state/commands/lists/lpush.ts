/**
 * LPUSH key element [element ...]
 *
 * Reply: the new length. The last element becomes the first of the list.
 * https://redis.io/docs/latest/commands/lpush/
 * @module
 */
import { always, defineCommand } from "../command.ts";
import { type Elements, parseElements, push } from "./push.ts";

export const lpush = defineCommand<Elements>({
  name: "lpush",
  code: 0x0601,
  arity: -3,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW insert" }],
  cost: { onlyAdds: true },
  preload: { elements: "head", isShort: always, appends: always },
  group: "list",
  since: "1.0.0",
  summary: "Adds elements at the head of a list",
  complexity: "O(log N) per element",
  arguments: "key@0 element*",
  parse: parseElements,
  run: ({ db }, elements, reply) => push(db, elements, "left", reply),
});
