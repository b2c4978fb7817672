/**
 * GEOSEARCHSTORE destination source
 *   FROMMEMBER member | FROMLONLAT longitude latitude
 *   BYRADIUS radius unit | BYBOX width height unit
 *   [ASC | DESC] [COUNT count [ANY]] [STOREDIST]
 *
 * Stores the result of GEOSEARCH in the destination, with positions or (STOREDIST) distances as
 * scores. Reply: the number of members. An empty result deletes the destination. Complexity: O(N +
 * log M) for N members in the searched cells, M in the sorted set.
 * https://redis.io/docs/latest/commands/geosearchstore/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type Grammar, parseSearch, type SearchCall } from "./options.ts";
import { preloadSearch, runSearch } from "./searching.ts";

const grammar: Grammar = { centre: "option", stores: "destination" };

export const geosearchstore = defineCommand<SearchCall>({
  name: "geosearchstore",
  code: 0x0902,
  arity: -8,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: 2, step: 1 },
  changes: "copies",
  keySpecs: [
    { flags: "OW update", keys: { first: 1, last: 1, step: 1 } },
    { flags: "RO access", keys: { first: 2, last: 2, step: 1 } },
  ],
  group: "geo",
  since: "6.2.0",
  summary:
    "Query a sorted set representing a geospatial index to fetch members inside an area of a " +
    "box or a circle, and store the result in another key.",
  complexity:
    "O(N+log(M)) where N is the number of elements in the grid-aligned bounding box area " +
    "around the shape provided as the filter and M is the number of items inside the shape",
  parse: (args) => parseSearch(args, grammar),
  preload: (context, call, needs) => preloadSearch(context, call, grammar, "GEOSEARCHSTORE", needs),
  run: (context, call, reply) => runSearch(context, call, grammar, "GEOSEARCHSTORE", reply),
});
