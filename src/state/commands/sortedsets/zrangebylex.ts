/**
 * ZRANGEBYLEX key min max [LIMIT offset count]
 *
 * Reply: the members from min to max in ascending order, if all scores are equal. Each end is
 * `[member`, `(member` (excluded), `-` or `+`.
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
  summary: "Reads the members in a lexicographic range, lowest first",
  complexity: "O(log N + members of the reply)",
  arguments: "key@0 min max limit=?{offset:integer count:integer}",
  deprecated: { since: "6.2.0", use: "ZRANGE" },
  parse: (args) => parseRange(args, 0, implied),
  run: ({ db }, range, reply) => replyWithRange(db, range, reply),
});
