/**
 * ZCOUNT key min max
 *
 * Reply: the number of members with a score from min to max. A parenthesis before a score excludes
 * it.
 * https://redis.io/docs/latest/commands/zcount/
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
  summary: "Counts the members between two scores",
  complexity: "O(log N)",
  arguments: "key@0 min:double max:double",
  parse: (args) => parseRange(args, 0, { by: "score", reverse: false }),
  run: ({ db }, range, reply) => reply.integer(countRange(db, range)),
});
