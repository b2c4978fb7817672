/**
 * ZADD key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...]
 *
 * Reply: the number of new members; with CH of new and changed ones. With INCR the new score, or
 * nil if an option excluded the member. Complexity: O(log N) per member.
 * https://redis.io/docs/latest/commands/zadd/
 * @module
 */
import { defineCommand } from "../command.ts";
import { Addition } from "./adding.ts";

const call = new Addition();

export const zadd = defineCommand<Addition>({
  name: "zadd",
  code: 0x0801,
  arity: -4,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW update" }],
  group: "sorted-set",
  since: "1.2.0",
  summary: "Add one or more members to a sorted set, or update its score if it already exists",
  complexity: "O(log(N)) for each item added, where N is the number of elements in the sorted set.",
  parse: (args) => call.parse(args, false),
  run: ({ db }, addition, reply) => addition.run(db, reply),
});
