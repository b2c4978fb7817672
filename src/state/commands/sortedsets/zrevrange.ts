/**
 * ZREVRANGE key start stop [WITHSCORES]
 *
 * Reply: the members from position start to stop in descending order. Complexity: O(log N + M) for
 * M members. https://redis.io/docs/latest/commands/zrevrange/
 * @module
 */
import { defineCommand } from "../command.ts";
import { parseRange, type Range, replyWithRange } from "./ranges.ts";

const implied = { by: "rank", reverse: true } as const;

export const zrevrange = defineCommand<Range>({
  name: "zrevrange",
  code: 0,
  arity: -4,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  group: "sorted-set",
  since: "1.2.0",
  summary:
    "Return a range of members in a sorted set, by index, with scores ordered from high to " +
    "low",
  complexity:
    "O(log(N)+M) with N being the number of elements in the sorted set and M the number of " +
    "elements returned.",
  parse: (args) => parseRange(args, 0, implied),
  run: ({ db }, range, reply) => replyWithRange(db, range, reply),
});
