/**
 * ZADD key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...]
 *
 * Reply: the number of new members; with CH, the number of new and changed members. With INCR, the
 * new score, or nil if an option excluded the member. https://redis.io/docs/latest/commands/zadd/
 * @module
 */
import { always, defineCommand } from "../command.ts";
import { Addition, increments } from "./adding.ts";

const call = new Addition();

export const zadd = defineCommand<Addition>({
  name: "zadd",
  code: 0x0801,
  arity: -4,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW update" }],
  // With INCR the reply is the score. Redis requires only write permission.
  keyFlags: (args) => (increments(args) ? "RW access update" : "RW update"),
  cost: { onlyAdds: true },
  preload: { elements: { first: 2, step: 2, isFromEnd: true }, isShort: always },
  group: "sorted-set",
  since: "1.2.0",
  summary: "Writes members with their scores to a sorted set",
  complexity: "O(log N) per member",
  arguments:
    "key@0 condition^3.0.2?{nx=|xx=} comparison^6.2.0?{gt=|lt=} change=CH^3.0.2? " +
    "increment=INCR^3.0.2? data*{score:double member}",
  parse: (args) => call.parse(args, false),
  run: ({ db }, addition, reply) => addition.run(db, reply),
});
