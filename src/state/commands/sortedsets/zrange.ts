/**
 * ZRANGE key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]
 *
 * Reply: the members from start to stop in ascending order; with REV in descending order. The ends
 * are positions, which count from the end if they are negative. With BYSCORE and BYLEX they work as
 * in ZRANGEBYSCORE and ZRANGEBYLEX. https://redis.io/docs/latest/commands/zrange/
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
  summary: "Reads the members in a range of positions, scores or values",
  complexity: "O(log N + members of the reply)",
  arguments:
    "key@0 start stop sortby^6.2.0?{byscore=|bylex=} rev=^6.2.0? limit=^6.2.0?{" +
    "offset:integer count:integer} withscores=?",
  parse: (args) => parseRange(args, 0, implied),
  run: ({ db }, range, reply) => replyWithRange(db, range, reply),
});
