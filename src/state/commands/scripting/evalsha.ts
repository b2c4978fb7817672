/**
 * EVALSHA sha1 numkeys [key ...] [arg ...]
 *
 * Runs a script that SCRIPT LOAD or EVAL has stored. Reply: its result.
 * https://redis.io/docs/latest/commands/evalsha/
 * @module
 */
import { defineCommand } from "../command.ts";
import { parseStored, scriptFlags, scriptParts } from "./define.ts";
import {
  digestIn,
  evaluateStored,
  isReadOnly,
  type ScriptCommand,
  storedFlags,
} from "./evaluate.ts";
import { findScript } from "./stored-scripts.ts";
import { scriptKeys } from "./values.ts";

export const evalsha = defineCommand<ScriptCommand>({
  ...scriptParts,
  parse: parseStored,
  name: "evalsha",
  code: 0x0c02,
  flags: scriptFlags,
  keySpecs: scriptKeys("RW"),
  since: "2.6.0",
  summary: "Runs a stored script, identified by its SHA-1",
  arguments: "sha1 numkeys:integer key@0?* arg?*",
  runsScripts: true,
  changesNothing({ keyspace }, { script }) {
    const source = findScript(keyspace, digestIn(script));
    return source !== null && isReadOnly(source);
  },
  scriptFlags: storedFlags,
  scriptSource: ({ keyspace }, { script }) => findScript(keyspace, digestIn(script)),
  preload: { keys: (context, { values }, needs) => values.preload(context, needs) },
  run: evaluateStored,
});
