/**
 * ZREMRANGEBYSCORE key min max
 *
 * Removes the members with a score from min to max. A parenthesis before a score excludes it.
 * Reply: their number.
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
  cost: { ranges: true },
  group: "sorted-set",
  since: "1.2.0",
  summary: "Deletes the members between two scores",
  complexity: "O(log N) per removed member",
  arguments: "key@0 min:double max:double",
  parse: (args) => parseRange(args, 0, { by: "score", reverse: false }),
  run: ({ db }, range, reply) => removeRange(db, range, "zremrangebyscore", reply),
});
