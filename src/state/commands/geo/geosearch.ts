/**
 * GEOSEARCH key
 *   FROMMEMBER member | FROMLONLAT longitude latitude
 *   BYRADIUS radius unit | BYBOX width height unit
 *   [ASC | DESC] [COUNT count [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH]
 *
 * Reply: an array of members, nearest first with ASC or COUNT. The WITH options add distance, score
 * and position to each member. Valkey's `BYPOLYGON count longitude latitude …` replaces both the
 * centre and the size.
 * https://redis.io/docs/latest/commands/geosearch/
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
  summary: "Finds the locations within a circle, a rectangle or a polygon",
  complexity: "O(log N + members of the searched cells)",
  arguments:
    "key@0 from{member:string=FROMMEMBER|fromlonlat={longitude:double latitude:double}} by{" +
    "circle{radius:double=BYRADIUS unit{m=|km=|ft=|mi=}}|box{width:double=BYBOX " +
    "height:double unit{m=|km=|ft=|mi=}}} order?{asc=|desc=} count-block?{count:integer= " +
    "any=?} withcoord=? withdist=? withhash=?",
  parse: (args) => parseSearch(args, grammar),
  run: (context, call, reply) => runSearch(context, call, grammar, "GEOSEARCH", reply),
});
