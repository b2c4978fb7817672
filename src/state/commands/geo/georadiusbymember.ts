/**
 * GEORADIUSBYMEMBER key member radius M | KM | FT | MI
 *   [ASC | DESC] [COUNT count [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH]
 *   [STORE key | STOREDIST key]
 *
 * Reply: an array of members, nearest first with ASC or COUNT. The WITH options add distance, score
 * and position to each member. With STORE: like GEOSEARCHSTORE.
 * https://redis.io/docs/latest/commands/georadiusbymember/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type Grammar, parseSearch, type SearchCall } from "./options.ts";
import { preloadSearch, runSearch } from "./searching.ts";

const grammar: Grammar = { centre: "member", stores: "option" };

export const georadiusbymember = defineCommand<SearchCall>({
  name: "georadiusbymember",
  code: 0x0904,
  arity: -5,
  flags: ["write", "denyoom", "movablekeys"],
  keys: { first: 1, last: 1, step: 1 },
  cost: { changes: "copies" },
  keySpecs: [
    { flags: "RO access", keys: { first: 1, last: 1, step: 1 } },
    { flags: "OW update", keys: { keyword: "STORE", startFrom: 5 } },
    { flags: "OW update", keys: { keyword: "STOREDIST", startFrom: 5 } },
  ],
  group: "geo",
  since: "3.2.0",
  summary: "Finds the locations around a member, and optionally stores them",
  complexity: "O(log N + members of the searched cells)",
  arguments:
    "key@0 member radius:double unit{m=|km=|ft=|mi=} withcoord=? withdist=? withhash=? " +
    "count-block?{count:integer= any=?} order?{asc=|desc=} store?{storekey~key@1=STORE|" +
    "storedistkey~key@2=STOREDIST}",
  deprecated: { since: "6.2.0", use: "GEOSEARCH" },
  parse: (args) => parseSearch(args, grammar),
  preload: { keys: preloadSearch },
  run: (context, call, reply) => runSearch(context, call, grammar, "GEORADIUSBYMEMBER", reply),
});
