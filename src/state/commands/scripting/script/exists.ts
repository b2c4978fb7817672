/**
 * SCRIPT EXISTS sha1 [sha1 ...]
 *
 * Reply: 1 for each script that EVALSHA would find, else 0.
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
  summary: "Checks for each SHA-1 whether its script is stored",
  complexity: "O(1) per script",
  arguments: "sha1*",
  parse: (args) => Array.from({ length: args.count }, (_, n) => args.text(n).toLowerCase()),
  run({ keyspace }, names, reply) {
    reply.array(names.length);
    for (const name of names) reply.integer(findScript(keyspace, name) === null ? 0 : 1);
  },
});
