/**
 * SCRIPT KILL
 *
 * A script runs until it finishes or its work budget is used up, and no other command runs in the
 * meantime, so the reply is always an error. https://redis.io/docs/latest/commands/script-kill/
 * @module
 */
import { CommandError } from "../../../keyspace/errors.ts";
import { defineCommand } from "../../command.ts";

export const notBusy = (): CommandError =>
  new CommandError("NOTBUSY No scripts in execution right now.");

export const kill = defineCommand<null>({
  name: "script|kill",
  code: 0,
  arity: 2,
  flags: ["noscript", "allow_busy"],
  keys: { first: 0, last: 0, step: 0 },
  tips: ["request_policy:all_shards", "response_policy:one_succeeded"],
  group: "scripting",
  since: "2.6.0",
  summary: "Always fails: a script stops when its fuel is used up",
  complexity: "O(1)",
  parse: () => null,
  run() {
    throw notBusy();
  },
});
