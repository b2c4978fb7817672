/**
 * ZUNIONSTORE destination numkeys key [key ...] [WEIGHTS weight [weight ...]]
 *   [AGGREGATE SUM | MIN | MAX]
 *
 * Stores the result of ZUNION in the destination, in place of its old value. Reply: the number of
 * members. An empty result deletes the destination. Complexity: O(N log N) for N members in all
 * inputs. https://redis.io/docs/latest/commands/zunionstore/
 * @module
 */
import { defineCommand } from "../command.ts";
import { unionOf } from "./combining.ts";
import { parseStore, preloadStore, readInputs, type StoreCall } from "./inputs.ts";
import { storeRows } from "./rows.ts";

export const zunionstore = defineCommand<StoreCall>({
  name: "zunionstore",
  code: 0x080b,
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
  summary: "Add multiple sorted sets and store the resulting sorted set in a new key",
  complexity:
    "O(N)+O(M log(M)) with N being the sum of the sizes of the input sorted sets, and M " +
    "being the number of elements in the resulting sorted set.",
  parse: (args) => parseStore(args, "zunionstore"),
  preload: preloadStore,
  run(context, call, reply) {
    const inputs = readInputs(context, call, { weights: true, withScores: false });
    storeRows(context.db, call.target, unionOf(inputs), "zunionstore", reply);
  },
});
