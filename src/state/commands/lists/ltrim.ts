/**
 * LTRIM key start stop
 *
 * Removes all elements outside the range from start to stop, both included. Reply: OK.
 * https://redis.io/docs/latest/commands/ltrim/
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
  cost: { ranges: true },
  group: "list",
  since: "1.0.0",
  summary: "Keeps only the elements of a list between two positions",
  complexity: "O(log N + removed elements)",
  arguments: "key@0 start:integer stop:integer",
  parse: parseRange,
  run({ db }, range, reply) {
    const list = db.list(range.key);
    const { length } = list;
    if (length === 0) return reply.ok();
    const { from, count } = rangeIn(range, length);
    const end = from + count;
    list.requireRemovalBudget(length - count);
    if (end < length) list.delete(end, length - end);
    if (from > 0) list.delete(0, from);
    reportRemoval(db, range.key, list, "ltrim");
    reply.ok();
  },
});
