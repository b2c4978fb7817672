/**
 * MSET key value [key value ...]
 *
 * Reply: OK. Sets all keys atomically. If a key is repeated, its last value wins.
 * https://redis.io/docs/latest/commands/mset/
 * @module
 */
import { always, defineCommand } from "../command.ts";
import { pairsOf, setPairs } from "../key-args.ts";

export const mset = defineCommand<Buffer[]>({
  name: "mset",
  code: 0x020f,
  arity: -3,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: -1, step: 2 },
  cost: { changes: "replaces" },
  keySpecs: [{ flags: "OW update" }],
  tips: ["request_policy:multi_shard", "response_policy:all_succeeded"],
  group: "string",
  since: "1.0.1",
  summary: "Writes several strings atomically",
  complexity: "O(1) per key",
  arguments: "data*{key@0 value}",
  parse: (args) => pairsOf(args, "mset"),
  preload: { readsNothing: always },
  run({ db }, pairs, reply) {
    setPairs(db, pairs);
    reply.ok();
  },
});
