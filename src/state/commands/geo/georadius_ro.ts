/**
 * GEORADIUS_RO key longitude latitude radius M | KM | FT | MI
 *   [ASC | DESC] [COUNT count [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH]
 *
 * Reply: an array of members, nearest first with ASC or COUNT. The WITH options add distance, score
 * and position to each member. Complexity: O(N + log M) for N members in the searched cells, M in
 * the sorted set. https://redis.io/docs/latest/commands/georadius_ro/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type Grammar, parseSearch, type SearchCall } from "./options.ts";
import { runSearch } from "./searching.ts";

const grammar: Grammar = { centre: "position", stores: "nothing" };

export const georadiusRo = defineCommand<SearchCall>({
  name: "georadius_ro",
  code: 0,
  arity: -6,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  group: "geo",
  since: "3.2.10",
  summary: "A read-only variant for GEORADIUS",
  complexity:
    "O(N+log(M)) where N is the number of elements inside the bounding box of the circular " +
    "area delimited by center and radius and M is the number of items inside the index.",
  parse: (args) => parseSearch(args, grammar),
  run: (context, call, reply) => runSearch(context, call, grammar, "GEORADIUS_RO", reply),
});
