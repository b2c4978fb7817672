/**
 * ZREVRANGE key start stop [WITHSCORES]
 *
 * Reply: the members from position start to stop in descending order.
 * https://redis.io/docs/latest/commands/zrevrange/
 * @module
 */
import { defineCommand } from "../command.ts";
import { parseRange, type Range, replyWithRange } from "./ranges.ts";

const implied = { by: "rank", reverse: true } as const;

export const zrevrange = defineCommand<Range>({
  name: "zrevrange",
  code: 0,
  arity: -4,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  group: "sorted-set",
  since: "1.2.0",
  summary: "Reads the members between two positions, highest first",
  complexity: "O(log N + members of the reply)",
  arguments: "key@0 start:integer stop:integer withscores=?",
  deprecated: { since: "6.2.0", use: "ZRANGE" },
  parse: (args) => parseRange(args, 0, implied),
  run: ({ db }, range, reply) => replyWithRange(db, range, reply),
});
