/**
 * GEOSEARCH key
 *   FROMMEMBER member | FROMLONLAT longitude latitude
 *   BYRADIUS radius unit | BYBOX width height unit
 *   [ASC | DESC] [COUNT count [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH]
 *
 * Reply: an array of members, nearest first with ASC or COUNT. The WITH options add distance, score
 * and position to each member. Complexity: O(N + log M) for N members in the searched cells, M in
 * the sorted set. https://redis.io/docs/latest/commands/geosearch/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type Grammar, parseSearch, type SearchCall } from "./options.ts";
import { runSearch } from "./searching.ts";

const grammar: Grammar = { centre: "option", stores: "nothing" };

export const geosearch = defineCommand<SearchCall>({
  name: "geosearch",
  code: 0,
  arity: -7,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  group: "geo",
  since: "6.2.0",
  summary:
    "Query a sorted set representing a geospatial index to fetch members inside an area of a " +
    "box or a circle.",
  complexity:
    "O(N+log(M)) where N is the number of elements in the grid-aligned bounding box area " +
    "around the shape provided as the filter and M is the number of items inside the shape",
  parse: (args) => parseSearch(args, grammar),
  run: (context, call, reply) => runSearch(context, call, grammar, "GEOSEARCH", reply),
});
