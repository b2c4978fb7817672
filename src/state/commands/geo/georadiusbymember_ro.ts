/**
 * GEORADIUSBYMEMBER_RO key member radius M | KM | FT | MI
 *   [ASC | DESC] [COUNT count [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH]
 *
 * Reply: an array of members, nearest first with ASC or COUNT. The WITH options add distance, score
 * and position to each member.
 * https://redis.io/docs/latest/commands/georadiusbymember_ro/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type Grammar, parseSearch, type SearchCall } from "./options.ts";
import { runSearch } from "./searching.ts";

const grammar: Grammar = { centre: "member", stores: "nothing" };

export const georadiusbymemberRo = defineCommand<SearchCall>({
  name: "georadiusbymember_ro",
  code: 0,
  arity: -5,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  group: "geo",
  since: "3.2.10",
  summary: "Finds the locations around a member",
  complexity: "O(log N + members of the searched cells)",
  arguments:
    "key@0 member radius:double unit{m=|km=|ft=|mi=} withcoord=? withdist=? withhash=? " +
    "count-block?{count:integer= any=?} order?{asc=|desc=}",
  deprecated: { since: "6.2.0", use: "GEOSEARCH" },
  parse: (args) => parseSearch(args, grammar),
  run: (context, call, reply) => runSearch(context, call, grammar, "GEORADIUSBYMEMBER_RO", reply),
});
