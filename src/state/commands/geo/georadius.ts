/**
 * GEORADIUS key longitude latitude radius M | KM | FT | MI
 *   [ASC | DESC] [COUNT count [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH]
 *   [STORE key | STOREDIST key]
 *
 * Reply: an array of members, nearest first with ASC or COUNT. The WITH options add distance, score
 * and position to each member. With STORE: like GEOSEARCHSTORE. Complexity: O(N + log M) for N
 * members in the searched cells, M in the sorted set.
 * https://redis.io/docs/latest/commands/georadius/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type Grammar, parseSearch, type SearchCall } from "./options.ts";
import { preloadSearch, runSearch } from "./searching.ts";

const grammar: Grammar = { centre: "position", stores: "option" };

export const georadius = defineCommand<SearchCall>({
  name: "georadius",
  code: 0x0903,
  arity: -6,
  flags: ["write", "denyoom", "movablekeys"],
  keys: { first: 1, last: 1, step: 1 },
  changes: "copies",
  keySpecs: [
    { flags: "RO access", keys: { first: 1, last: 1, step: 1 } },
    { flags: "OW update", keys: { keyword: "STORE", startFrom: 6 } },
    { flags: "OW update", keys: { keyword: "STOREDIST", startFrom: 6 } },
  ],
  group: "geo",
  since: "3.2.0",
  summary:
    "Query a sorted set representing a geospatial index to fetch members matching a given " +
    "maximum distance from a point",
  complexity:
    "O(N+log(M)) where N is the number of elements inside the bounding box of the circular " +
    "area delimited by center and radius and M is the number of items inside the index.",
  parse: (args) => parseSearch(args, grammar),
  preload: (context, call, needs) => preloadSearch(context, call, grammar, "GEORADIUS", needs),
  run: (context, call, reply) => runSearch(context, call, grammar, "GEORADIUS", reply),
});
