/**
 * SWAPDB index1 index2
 *
 * Reply: OK. Exchanges the contents of two databases, for all connections at once.
 * https://redis.io/docs/latest/commands/swapdb/
 * @module
 */
import { defineCommand } from "../command.ts";
import { databaseRange } from "../errors.ts";

interface Parsed {
  readonly one: number;
  readonly other: number;
}

const int32Max = 2 ** 31 - 1;

export const swapdb = defineCommand<Parsed>({
  name: "swapdb",
  code: 0x0403,
  arity: 3,
  flags: ["write", "fast"],
  audited: "server",
  keys: { first: 0, last: 0, step: 0 },
  preload: { moves: "databases" },
  group: "server",
  since: "4.0.0",
  categories: ["keyspace", "dangerous"],
  summary: "Exchanges the contents of two databases",
  complexity: "O(1)",
  arguments: "index1:integer index2:integer",
  parse(args) {
    const one = args.integer(0, "ERR invalid first DB index", -int32Max - 1, int32Max);
    const other = args.integer(1, "ERR invalid second DB index", -int32Max - 1, int32Max);
    return { one, other };
  },
  run({ keyspace }, { one, other }, reply) {
    for (const number of [one, other])
      if (number < 0 || number >= keyspace.databaseCount) throw databaseRange();
    if (one !== other) keyspace.swap(one, other);
    reply.ok();
  },
});
