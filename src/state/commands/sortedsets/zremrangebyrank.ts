/**
 * ZREMRANGEBYRANK key start stop
 *
 * Removes the members from position start to stop. Reply: their number. Complexity: O(log N + M)
 * for M members. https://redis.io/docs/latest/commands/zremrangebyrank/
 * @module
 */
import { defineCommand } from "../command.ts";
import { parseRange, type Range } from "./ranges.ts";
import { removeRange } from "./removing.ts";

export const zremrangebyrank = defineCommand<Range>({
  name: "zremrangebyrank",
  code: 0x0804,
  arity: 4,
  flags: ["write"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW delete" }],
  frees: true,
  group: "sorted-set",
  since: "2.0.0",
  summary: "Remove all members in a sorted set within the given indexes",
  complexity:
    "O(log(N)+M) with N being the number of elements in the sorted set and M the number of " +
    "elements removed by the operation.",
  parse: (args) => parseRange(args, 0, { by: "rank", reverse: false }),
  run: ({ db }, range, reply) => removeRange(db, range, "zremrangebyrank", reply),
});
