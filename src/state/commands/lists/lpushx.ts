/**
 * LPUSHX key element [element ...]
 *
 * Reply: the new length; 0 if the key is absent, in which case nothing changes.
 * https://redis.io/docs/latest/commands/lpushx/
 * @module
 */
import { always, defineCommand } from "../command.ts";
import { type Elements, parseElements, pushIfPresent } from "./push.ts";

export const lpushx = defineCommand<Elements>({
  name: "lpushx",
  code: 0x0603,
  arity: -3,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW insert" }],
  cost: { onlyAdds: true },
  preload: { elements: "head", isShort: always, appends: always },
  group: "list",
  since: "2.2.0",
  summary: "Works like LPUSH, but never creates the list",
  complexity: "O(log N) per element",
  arguments: "key@0 element*",
  parse: parseElements,
  run: ({ db }, elements, reply) => pushIfPresent(db, elements, "left", reply),
});
