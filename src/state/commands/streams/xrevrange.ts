/**
 * XREVRANGE key end start [COUNT count]
 *
 * Reply: an array of the entries with ids from `start` to `end`, the highest first.
 * https://redis.io/docs/latest/commands/xrevrange/
 * @module
 */
import { defineCommand } from "../command.ts";
import { parseRange, type RangeCall, replyWithRange } from "./ranges.ts";

export const xrevrange = defineCommand<RangeCall>({
  name: "xrevrange",
  code: 0,
  arity: -4,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  group: "stream",
  since: "5.0.0",
  summary: "Reads the entries between two ids, newest first",
  complexity: "O(log N + entries of the reply)",
  arguments: "key@0 end start count:integer=?",
  parse: (args) => parseRange(args, true),
  run: ({ db }, call, reply) => replyWithRange(db, call, reply),
});
