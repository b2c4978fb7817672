/**
 * LRANGE key start stop
 *
 * Reply: an array of the elements from start to stop, both included. Negative positions count from
 * the end.
 * https://redis.io/docs/latest/commands/lrange/
 * @module
 */
import { defineCommand } from "../command.ts";
import { writeElements } from "./elements.ts";
import { type ListRange, parseRange, rangeIn } from "./range.ts";

export const lrange = defineCommand<ListRange>({
  name: "lrange",
  code: 0,
  arity: 4,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  group: "list",
  since: "1.0.0",
  summary: "Reads the elements of a list between two positions",
  complexity: "O(log N + elements of the reply)",
  arguments: "key@0 start:integer stop:integer",
  parse: parseRange,
  run({ db }, range, reply) {
    const list = db.list(range.key);
    const { from, count } = rangeIn(range, list.length);
    reply.array(count);
    writeElements(list, from, count, reply);
  },
});
