/**
 * FUNCTION STATS
 *
 * Reply: the number of libraries and functions. No function can be running while this command is
 * answered. https://redis.io/docs/latest/commands/function-stats/
 * @module
 */
import { defineCommand } from "../../command.ts";
import { countScripts } from "../stored-scripts.ts";

export const stats = defineCommand<null>({
  name: "function|stats",
  code: 0,
  arity: 2,
  flags: ["noscript", "allow_busy"],
  keys: { first: 0, last: 0, step: 0 },
  tips: ["nondeterministic_output", "request_policy:all_shards", "response_policy:special"],
  group: "scripting",
  since: "7.0.0",
  summary: "Counts the libraries and functions",
  complexity: "O(1)",
  parse: () => null,
  run({ keyspace }, _parsed, reply) {
    const { libraries, functions } = countScripts(keyspace);
    reply.map(2);
    reply.bulkText("running_script");
    reply.nil();
    reply.bulkText("engines");
    reply.map(1);
    reply.bulkText("LUA");
    reply.map(2);
    reply.bulkText("libraries_count");
    reply.integer(libraries);
    reply.bulkText("functions_count");
    reply.integer(functions);
  },
});
