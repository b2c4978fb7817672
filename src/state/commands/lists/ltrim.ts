/**
 * LTRIM key start stop
 *
 * Removes all elements outside the range from start to stop, both included. Reply: OK.
 * Complexity: O(removed elements). https://redis.io/docs/latest/commands/ltrim/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type ListRange, parseRange, rangeIn } from "./range.ts";
import { reportRemoval } from "./removal.ts";

export const ltrim = defineCommand<ListRange>({
  name: "ltrim",
  code: 0x060a,
  arity: 4,
  flags: ["write"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW delete" }],
  frees: true,
  group: "list",
  since: "1.0.0",
  summary: "Trim a list to the specified range",
  complexity: "O(N) where N is the number of elements to be removed by the operation.",
  parse: parseRange,
  run({ db }, range, reply) {
    const list = db.list(range.key);
    const { length } = list;
    if (length === 0) return reply.ok();
    const { from, count } = rangeIn(range, length);
    const end = from + count;
    if (end < length) list.delete(end, length - end);
    if (from > 0) list.delete(0, from);
    reportRemoval(db, range.key, list, "ltrim");
    reply.ok();
  },
});
