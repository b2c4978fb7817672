/**
 * XREVRANGE key end start [COUNT count]
 *
 * Reply: an array of the entries with ids from `start` to `end`, the highest first. Complexity:
 * O(log N + count). https://redis.io/docs/latest/commands/xrevrange/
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
  summary:
    "Return a range of elements in a stream, with IDs matching the specified IDs interval, " +
    "in reverse order (from greater to smaller IDs) compared to XRANGE",
  complexity:
    "O(N) with N being the number of elements returned. If N is constant (e.g. always asking " +
    "for the first 10 elements with COUNT), you can consider it O(1).",
  parse: (args) => parseRange(args, true),
  run: ({ db }, call, reply) => replyWithRange(db, call, reply),
});
