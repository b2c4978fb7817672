/**
 * ZINTERSTORE destination numkeys key [key ...] [WEIGHTS weight [weight ...]]
 *   [AGGREGATE SUM | MIN | MAX]
 *
 * Stores the result of ZINTER in the destination, in place of its old value. Reply: the number of
 * members. An empty result deletes the destination. Complexity: O(N K log N) for K inputs, the
 * smallest with N members. https://redis.io/docs/latest/commands/zinterstore/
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
  changes: "copies",
  keySpecs: [
    { flags: "OW update", keys: { first: 1, last: 1, step: 1 } },
    { flags: "RO access", keys: { countAt: 2 } },
  ],
  group: "sorted-set",
  since: "2.0.0",
  summary: "Intersect multiple sorted sets and store the resulting sorted set in a new key",
  complexity:
    "O(N*K)+O(M*log(M)) worst case with N being the smallest input sorted set, K being the " +
    "number of input sorted sets and M being the number of elements in the resulting sorted " +
    "set.",
  parse: (args) => parseStore(args, "zinterstore"),
  preload: preloadStore,
  run(context, call, reply) {
    const inputs = readInputs(context, call, { weights: true, withScores: false });
    storeRows(context.db, call.target, intersectionOf(inputs), "zinterstore", reply);
  },
});
