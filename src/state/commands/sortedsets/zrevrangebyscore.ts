/**
 * ZREVRANGEBYSCORE key max min [WITHSCORES] [LIMIT offset count]
 *
 * Reply: the members with a score from min to max in descending order. A parenthesis before a score
 * excludes it. Complexity: O(log N + M) for M members.
 * https://redis.io/docs/latest/commands/zrevrangebyscore/
 * @module
 */
import { defineCommand } from "../command.ts";
import { parseRange, type Range, replyWithRange } from "./ranges.ts";

const implied = { by: "score", reverse: true } as const;

export const zrevrangebyscore = defineCommand<Range>({
  name: "zrevrangebyscore",
  code: 0,
  arity: -4,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  group: "sorted-set",
  since: "2.2.0",
  summary:
    "Return a range of members in a sorted set, by score, with scores ordered from high to " +
    "low",
  complexity:
    "O(log(N)+M) with N being the number of elements in the sorted set and M the number of " +
    "elements being returned. If M is constant (e.g. always asking for the first 10 elements " +
    "with LIMIT), you can consider it O(log(N)).",
  parse: (args) => parseRange(args, 0, implied),
  run: ({ db }, range, reply) => replyWithRange(db, range, reply),
});
