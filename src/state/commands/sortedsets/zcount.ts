/**
 * ZCOUNT key min max
 *
 * Reply: the number of members with a score from min to max. A parenthesis before a score excludes
 * it. Complexity: O(log N). https://redis.io/docs/latest/commands/zcount/
 * @module
 */
import { defineCommand } from "../command.ts";
import { countRange, parseRange, type Range } from "./ranges.ts";

export const zcount = defineCommand<Range>({
  name: "zcount",
  code: 0,
  arity: 4,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  group: "sorted-set",
  since: "2.0.0",
  summary: "Count the members in a sorted set with scores within the given values",
  complexity: "O(log(N)) with N being the number of elements in the sorted set.",
  parse: (args) => parseRange(args, 0, { by: "score", reverse: false }),
  run: ({ db }, range, reply) => reply.integer(countRange(db, range)),
});
