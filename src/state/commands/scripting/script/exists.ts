/**
 * SCRIPT EXISTS sha1 [sha1 ...]
 *
 * Reply: 1 for each script that EVALSHA would find, else 0. Complexity: O(N) for N scripts.
 * https://redis.io/docs/latest/commands/script-exists/
 * @module
 */
import { defineCommand } from "../../command.ts";
import { findScript } from "../stored-scripts.ts";

export const exists = defineCommand<readonly string[]>({
  name: "script|exists",
  code: 0,
  arity: -3,
  flags: ["noscript"],
  keys: { first: 0, last: 0, step: 0 },
  tips: ["request_policy:all_shards", "response_policy:agg_logical_and"],
  group: "scripting",
  since: "2.6.0",
  summary: "Check existence of scripts in the script cache.",
  complexity:
    "O(N) with N being the number of scripts to check (so checking a single script is an O(1) " +
    "operation).",
  parse: (args) => Array.from({ length: args.count }, (_, n) => args.text(n).toLowerCase()),
  run({ keyspace }, names, reply) {
    reply.array(names.length);
    for (const name of names) reply.integer(findScript(keyspace, name) === null ? 0 : 1);
  },
});
