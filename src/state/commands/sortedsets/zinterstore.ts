/**
 * ZINTERSTORE destination numkeys key [key ...] [WEIGHTS weight [weight ...]]
 *   [AGGREGATE SUM | MIN | MAX | COUNT]
 *
 * Stores the result of ZINTER in the destination, in place of its old value. Reply: the number of
 * members. An empty result deletes the destination.
 * https://redis.io/docs/latest/commands/zinterstore/
 * @module
 */
import { defineCommand } from "../command.ts";
import { intersectionOf } from "./combining.ts";
import { parseStore, preloadStore, readInputs, type StoreCall } from "./inputs.ts";
import { storeRows } from "./rows.ts";

export const zinterstore = defineCommand<StoreCall>({
  name: "zinterstore",
  code: 0x080c,
  arity: -4,
  flags: ["write", "denyoom", "movablekeys"],
  keys: { first: 1, last: 1, step: 1 },
  cost: { changes: "copies" },
  keySpecs: [
    { flags: "OW update", keys: { first: 1, last: 1, step: 1 } },
    { flags: "RO access", keys: { countAt: 2 } },
  ],
  group: "sorted-set",
  since: "2.0.0",
  summary: "Writes the result of ZINTER to a key",
  complexity: "O(keys * log N) per member of the smallest input",
  arguments:
    "destination@0 numkeys:integer key@1* weight:integer=WEIGHTS?* " +
    "aggregate=?{sum=|min=|max=|count=^8.8.0}",
  parse: (args) => parseStore(args, "zinterstore"),
  preload: { keys: preloadStore },
  run(context, call, reply) {
    const inputs = readInputs(context, call, { weights: true, withScores: false });
    const rows = context.db.budget.reading(() => intersectionOf(inputs));
    storeRows(context.db, call.target, rows, "zinterstore", reply);
  },
});
