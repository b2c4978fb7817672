/**
 * ZREVRANGEBYLEX key max min [LIMIT offset count]
 *
 * Reply: the members from min to max in descending order, if all scores are equal. Each end is
 * `[member`, `(member` (excluded), `-` or `+`.
 * https://redis.io/docs/latest/commands/zrevrangebylex/
 * @module
 */
import { defineCommand } from "../command.ts";
import { parseRange, type Range, replyWithRange } from "./ranges.ts";

const implied = { by: "member", reverse: true } as const;

export const zrevrangebylex = defineCommand<Range>({
  name: "zrevrangebylex",
  code: 0,
  arity: -4,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  group: "sorted-set",
  since: "2.8.9",
  summary: "Reads the members in a lexicographic range, highest first",
  complexity: "O(log N + members of the reply)",
  arguments: "key@0 max min limit=?{offset:integer count:integer}",
  deprecated: { since: "6.2.0", use: "ZRANGE" },
  parse: (args) => parseRange(args, 0, implied),
  run: ({ db }, range, reply) => replyWithRange(db, range, reply),
});
