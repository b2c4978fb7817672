/**
 * ZREMRANGEBYLEX key min max
 *
 * Removes the members from min to max, if all scores are equal. Each end is `[member`, `(member`
 * (excluded), `-` or `+`. Reply: their number.
 * https://redis.io/docs/latest/commands/zremrangebylex/
 * @module
 */
import { defineCommand } from "../command.ts";
import { parseRange, type Range } from "./ranges.ts";
import { removeRange } from "./removing.ts";

export const zremrangebylex = defineCommand<Range>({
  name: "zremrangebylex",
  code: 0x0806,
  arity: 4,
  flags: ["write"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW delete" }],
  frees: true,
  cost: { ranges: true },
  group: "sorted-set",
  since: "2.8.9",
  summary: "Deletes the members in a lexicographic range",
  complexity: "O(log N) per removed member",
  arguments: "key@0 min max",
  parse: (args) => parseRange(args, 0, { by: "member", reverse: false }),
  run: ({ db }, range, reply) => removeRange(db, range, "zremrangebylex", reply),
});
