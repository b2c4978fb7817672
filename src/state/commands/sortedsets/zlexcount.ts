/**
 * ZLEXCOUNT key min max
 *
 * Reply: the number of members from min to max, if all scores are equal. Each end is `[member`,
 * `(member` (excluded), `-` or `+`.
 * https://redis.io/docs/latest/commands/zlexcount/
 * @module
 */
import { defineCommand } from "../command.ts";
import { countRange, parseRange, type Range } from "./ranges.ts";

export const zlexcount = defineCommand<Range>({
  name: "zlexcount",
  code: 0,
  arity: 4,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  group: "sorted-set",
  since: "2.8.9",
  summary: "Counts the members in a lexicographic range",
  complexity: "O(log N)",
  arguments: "key@0 min max",
  parse: (args) => parseRange(args, 0, { by: "member", reverse: false }),
  run: ({ db }, range, reply) => reply.integer(countRange(db, range)),
});
