/**
 * FUNCTION KILL
 *
 * The reply is always an error, for the same reason as for SCRIPT KILL.
 * https://redis.io/docs/latest/commands/function-kill/
 * @module
 */
import { defineCommand } from "../../command.ts";
import { notBusy } from "../script/kill.ts";

export const kill = defineCommand<null>({
  name: "function|kill",
  code: 0,
  arity: 2,
  flags: ["noscript", "allow_busy"],
  keys: { first: 0, last: 0, step: 0 },
  tips: ["request_policy:all_shards", "response_policy:one_succeeded"],
  group: "scripting",
  since: "7.0.0",
  summary: "Always fails: a function stops when its work budget is used up",
  complexity: "O(1)",
  parse: () => null,
  run() {
    throw notBusy();
  },
});
