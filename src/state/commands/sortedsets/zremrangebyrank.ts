/**
 * ZREMRANGEBYRANK key start stop
 *
 * Removes the members from position start to stop. Reply: their number.
 * https://redis.io/docs/latest/commands/zremrangebyrank/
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
  cost: { ranges: true },
  group: "sorted-set",
  since: "2.0.0",
  summary: "Deletes the members between two positions",
  complexity: "O(log N) per removed member",
  arguments: "key@0 start:integer stop:integer",
  parse: (args) => parseRange(args, 0, { by: "rank", reverse: false }),
  run: ({ db }, range, reply) => removeRange(db, range, "zremrangebyrank", reply),
});
