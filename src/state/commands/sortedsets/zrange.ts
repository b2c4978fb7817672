/**
 * ZRANGE key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]
 *
 * Reply: the members from start to stop in ascending order; with REV in descending order. The ends
 * are positions, which count from the end if they are negative. With BYSCORE and BYLEX they are
 * those of ZRANGEBYSCORE and ZRANGEBYLEX. Complexity: O(log N + M) for M members.
 * https://redis.io/docs/latest/commands/zrange/
 * @module
 */
import { defineCommand } from "../command.ts";
import { parseRange, type Range, replyWithRange } from "./ranges.ts";

const implied = { by: null, reverse: null } as const;

export const zrange = defineCommand<Range>({
  name: "zrange",
  code: 0,
  arity: -4,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  group: "sorted-set",
  since: "1.2.0",
  summary: "Return a range of members in a sorted set",
  complexity:
    "O(log(N)+M) with N being the number of elements in the sorted set and M the number of " +
    "elements returned.",
  parse: (args) => parseRange(args, 0, implied),
  run: ({ db }, range, reply) => replyWithRange(db, range, reply),
});
