/**
 * XRANGE key start end [COUNT count]
 *
 * Reply: an array of the entries with ids from `start` to `end`.
 * https://redis.io/docs/latest/commands/xrange/
 * @module
 */
import { defineCommand } from "../command.ts";
import { parseRange, type RangeCall, replyWithRange } from "./ranges.ts";

export const xrange = defineCommand<RangeCall>({
  name: "xrange",
  code: 0,
  arity: -4,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  group: "stream",
  since: "5.0.0",
  summary: "Reads the entries between two ids, oldest first",
  complexity: "O(log N + entries of the reply)",
  arguments: "key@0 start end count:integer=?",
  parse: (args) => parseRange(args, false),
  run: ({ db }, call, reply) => replyWithRange(db, call, reply),
});
