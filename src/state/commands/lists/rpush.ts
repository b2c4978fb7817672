/**
 * RPUSH key element [element ...]
 *
 * Reply: the new length.
 * https://redis.io/docs/latest/commands/rpush/
 * @module
 */
import { always, defineCommand } from "../command.ts";
import { type Elements, parseElements, push } from "./push.ts";

export const rpush = defineCommand<Elements>({
  name: "rpush",
  code: 0x0602,
  arity: -3,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW insert" }],
  cost: { onlyAdds: true },
  preload: { elements: "tail", isShort: always, appends: always },
  group: "list",
  since: "1.0.0",
  summary: "Adds elements at the tail of a list",
  complexity: "O(log N) per element",
  arguments: "key@0 element*",
  parse: parseElements,
  run: ({ db }, elements, reply) => push(db, elements, "right", reply),
});
