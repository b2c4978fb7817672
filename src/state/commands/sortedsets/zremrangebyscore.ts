/**
 * ZREMRANGEBYSCORE key min max
 *
 * Removes the members with a score from min to max. A parenthesis before a score excludes it.
 * Reply: their number. Complexity: O(log N + M) for M members.
 * https://redis.io/docs/latest/commands/zremrangebyscore/
 * @module
 */
import { defineCommand } from "../command.ts";
import { parseRange, type Range } from "./ranges.ts";
import { removeRange } from "./removing.ts";

export const zremrangebyscore = defineCommand<Range>({
  name: "zremrangebyscore",
  code: 0x0805,
  arity: 4,
  flags: ["write"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW delete" }],
  frees: true,
  group: "sorted-set",
  since: "1.2.0",
  summary: "Remove all members in a sorted set within the given scores",
  complexity:
    "O(log(N)+M) with N being the number of elements in the sorted set and M the number of " +
    "elements removed by the operation.",
  parse: (args) => parseRange(args, 0, { by: "score", reverse: false }),
  run: ({ db }, range, reply) => removeRange(db, range, "zremrangebyscore", reply),
});
