/**
 * GEOSEARCHSTORE destination source
 *   FROMMEMBER member | FROMLONLAT longitude latitude
 *   BYRADIUS radius unit | BYBOX width height unit
 *   [ASC | DESC] [COUNT count [ANY]] [STOREDIST]
 *
 * Stores the result of GEOSEARCH in the destination, with positions or (STOREDIST) distances as
 * scores. Reply: the number of members. An empty result deletes the destination.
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
  cost: { changes: "copies" },
  keySpecs: [
    { flags: "OW update", keys: { first: 1, last: 1, step: 1 } },
    { flags: "RO access", keys: { first: 2, last: 2, step: 1 } },
  ],
  group: "geo",
  since: "6.2.0",
  summary: "Writes the result of GEOSEARCH to a key",
  complexity: "O(log N) per member of the searched cells",
  arguments:
    "destination@0 source@1 from{member:string=FROMMEMBER|fromlonlat={longitude:double " +
    "latitude:double}} by{circle{radius:double=BYRADIUS unit{m=|km=|ft=|mi=}}|box{" +
    "width:double=BYBOX height:double unit{m=|km=|ft=|mi=}}} order?{asc=|desc=} count-block?{" +
    "count:integer= any=?} storedist=?",
  parse: (args) => parseSearch(args, grammar),
  preload: { keys: preloadSearch },
  run: (context, call, reply) => runSearch(context, call, grammar, "GEOSEARCHSTORE", reply),
});
