/**
 * ZINCRBY key increment member
 *
 * Reply: the new score. An absent member counts as 0.
 * https://redis.io/docs/latest/commands/zincrby/
 * @module
 */
import { always, defineCommand } from "../command.ts";
import { Addition } from "./adding.ts";

const call = new Addition();

export const zincrby = defineCommand<Addition>({
  name: "zincrby",
  code: 0x0802,
  arity: 4,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  cost: { onlyAdds: true },
  preload: { elements: { first: 2, step: 2 }, isShort: always },
  group: "sorted-set",
  since: "1.2.0",
  summary: "Adds an amount to a member's score",
  complexity: "O(log N)",
  arguments: "key@0 increment:integer member",
  parse: (args) => call.parse(args, true),
  run: ({ db }, addition, reply) => addition.run(db, reply),
});
