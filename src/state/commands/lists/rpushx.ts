/**
 * RPUSHX key element [element ...]
 *
 * Reply: the new length; 0 if the key is absent, in which case nothing changes.
 * https://redis.io/docs/latest/commands/rpushx/
 * @module
 */
import { always, defineCommand } from "../command.ts";
import { type Elements, parseElements, pushIfPresent } from "./push.ts";

export const rpushx = defineCommand<Elements>({
  name: "rpushx",
  code: 0x0604,
  arity: -3,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW insert" }],
  cost: { onlyAdds: true },
  preload: { elements: "tail", isShort: always, appends: always },
  group: "list",
  since: "2.2.0",
  summary: "Works like RPUSH, but never creates the list",
  complexity: "O(log N) per element",
  arguments: "key@0 element*",
  parse: parseElements,
  run: ({ db }, elements, reply) => pushIfPresent(db, elements, "right", reply),
});
