/**
 * EVALSHA_RO sha1 numkeys [key ...] [arg ...]
 *
 * Runs a stored script that only reads. It needs no log entry. Reply: its result.
 * https://redis.io/docs/latest/commands/evalsha_ro/
 * @module
 */
import { defineCommand } from "../command.ts";
import { parseStored, scriptFlags, scriptParts } from "./define.ts";
import {
  checkReadOnly,
  digestIn,
  evaluateStored,
  type ScriptCommand,
  storedFlags,
} from "./evaluate.ts";
import { findScript } from "./stored-scripts.ts";
import { scriptKeys } from "./values.ts";

export const evalshaRo = defineCommand<ScriptCommand>({
  ...scriptParts,
  parse: parseStored,
  name: "evalsha_ro",
  code: 0,
  flags: ["readonly", ...scriptFlags],
  keySpecs: scriptKeys("RO"),
  since: "7.0.0",
  summary: "Works like EVALSHA, but rejects writes",
  arguments: "sha1 numkeys:integer key@0?* arg?*",
  scriptFlags: storedFlags,
  run(context, call, reply) {
    checkReadOnly(findScript(context.keyspace, digestIn(call.script)));
    evaluateStored(context, call, reply);
  },
});
