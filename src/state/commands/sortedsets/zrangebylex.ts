/**
 * ZRANGEBYLEX key min max [LIMIT offset count]
 *
 * Reply: the members from min to max in ascending order, if all scores are equal. Each end is
 * `[member`, `(member` (excluded), `-` or `+`. Complexity: O(log N + M) for M members.
 * https://redis.io/docs/latest/commands/zrangebylex/
 * @module
 */
import { defineCommand } from "../command.ts";
import { parseRange, type Range, replyWithRange } from "./ranges.ts";

const implied = { by: "member", reverse: false } as const;

export const zrangebylex = defineCommand<Range>({
  name: "zrangebylex",
  code: 0,
  arity: -4,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  group: "sorted-set",
  since: "2.8.9",
  summary: "Return a range of members in a sorted set, by lexicographical range",
  complexity:
    "O(log(N)+M) with N being the number of elements in the sorted set and M the number of " +
    "elements being returned. If M is constant (e.g. always asking for the first 10 elements " +
    "with LIMIT), you can consider it O(log(N)).",
  parse: (args) => parseRange(args, 0, implied),
  run: ({ db }, range, reply) => replyWithRange(db, range, reply),
});
