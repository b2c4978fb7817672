/**
 * GEORADIUS_RO key longitude latitude radius M | KM | FT | MI
 *   [ASC | DESC] [COUNT count [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH]
 *
 * Reply: an array of members, nearest first with ASC or COUNT. The WITH options add distance, score
 * and position to each member.
 * https://redis.io/docs/latest/commands/georadius_ro/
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
  summary: "Finds the locations around a point",
  complexity: "O(log N + members of the searched cells)",
  arguments:
    "key@0 longitude:double latitude:double radius:double unit{m=|km=|ft=|mi=} withcoord=? " +
    "withdist=? withhash=? count-block?{count:integer= any=^6.2.0?} order?{asc=|desc=}",
  deprecated: { since: "6.2.0", use: "GEOSEARCH" },
  parse: (args) => parseSearch(args, grammar),
  run: (context, call, reply) => runSearch(context, call, grammar, "GEORADIUS_RO", reply),
});
