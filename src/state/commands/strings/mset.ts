/**
 * MSET key value [key value ...]
 *
 * Reply: OK. Sets all keys atomically. The last value of a repeated key counts.
 * Complexity: O(keys). https://redis.io/docs/latest/commands/mset/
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
  changes: "replaces",
  keySpecs: [{ flags: "OW update" }],
  tips: ["request_policy:multi_shard", "response_policy:all_succeeded"],
  group: "string",
  since: "1.0.1",
  summary: "Set multiple keys to multiple values",
  complexity: "O(N) where N is the number of keys to set.",
  parse: (args) => pairsOf(args, "mset"),
  readsNothing: always,
  run({ db }, pairs, reply) {
    setPairs(db, pairs);
    reply.ok();
  },
});
