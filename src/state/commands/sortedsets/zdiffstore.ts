/**
 * ZDIFFSTORE destination numkeys key [key ...]
 *
 * Stores the result of ZDIFF in the destination, in place of its old value. Reply: the number of
 * members. An empty result deletes the destination.
 * https://redis.io/docs/latest/commands/zdiffstore/
 * @module
 */
import { defineCommand } from "../command.ts";
import { differenceOf } from "./combining.ts";
import { parseStore, preloadStore, readInputs, type StoreCall } from "./inputs.ts";
import { storeRows } from "./rows.ts";

export const zdiffstore = defineCommand<StoreCall>({
  name: "zdiffstore",
  code: 0x080d,
  arity: -4,
  flags: ["write", "denyoom", "movablekeys"],
  keys: { first: 1, last: 1, step: 1 },
  cost: { changes: "copies" },
  keySpecs: [
    { flags: "OW update", keys: { first: 1, last: 1, step: 1 } },
    { flags: "RO access", keys: { countAt: 2 } },
  ],
  group: "sorted-set",
  since: "6.2.0",
  summary: "Writes the result of ZDIFF to a key",
  complexity: "O(keys * log N) per member of the first input",
  arguments: "destination@0 numkeys:integer key@1*",
  parse: (args) => parseStore(args, "zdiffstore"),
  preload: { keys: preloadStore },
  run(context, call, reply) {
    const inputs = readInputs(context, call, { weights: false, withScores: false });
    const rows = context.db.budget.reading(() => differenceOf(inputs));
    storeRows(context.db, call.target, rows, "zdiffstore", reply);
  },
});
