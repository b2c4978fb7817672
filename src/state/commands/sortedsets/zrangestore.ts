/**
 * ZRANGESTORE destination source start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count]
 *
 * Stores the result of ZRANGE in the destination, in place of its old value. Reply: the number of
 * members. An empty result deletes the destination.
 * https://redis.io/docs/latest/commands/zrangestore/
 * @module
 */
import { Members } from "../../keyspace/members.ts";
import { defineCommand } from "../command.ts";
import { countingHits } from "../counted.ts";
import { parseRange, partOf, type Range } from "./ranges.ts";
import { storeRows } from "./rows.ts";

interface Parsed {
  readonly target: Buffer;
  readonly range: Range;
}

export const zrangestore = defineCommand<Parsed>({
  name: "zrangestore",
  code: 0x080a,
  arity: -5,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: 2, step: 1 },
  cost: { changes: "copies" },
  keySpecs: [
    { flags: "OW update", keys: { first: 1, last: 1, step: 1 } },
    { flags: "RO access", keys: { first: 2, last: 2, step: 1 } },
  ],
  group: "sorted-set",
  since: "6.2.0",
  summary: "Writes the result of ZRANGE to a key",
  complexity: "O(log N) per stored member",
  arguments:
    "dst@0 src@1 min max sortby?{byscore=|bylex=} rev=? limit=?{offset:integer count:integer}",
  parse: (args) => ({
    target: args.bytes(0),
    range: parseRange(args, 1, { by: null, reverse: null }, true),
  }),
  preload: {
    keys({ db }, { target, range }, needs) {
      needs.read(db, range.key);
      needs.deletes(db, target);
    },
  },
  run({ db, keyspace }, { target, range }, reply) {
    const source = countingHits(keyspace, () => db.sortedSet(range.key));
    const rows = new Members(db.budget);
    if (source.length > 0) {
      const { from, count, reverse } = partOf(source, range);
      source.visit(reverse ? from - count + 1 : from, count, rows.add);
    }
    storeRows(db, target, rows, "zrangestore", reply);
  },
});
