/**
 * EVAL script numkeys [key ...] [arg ...]
 *
 * Runs a Lua script. Reply: its result.
 * https://redis.io/docs/latest/commands/eval/
 * @module
 */
import { defineCommand } from "../command.ts";
import { scriptFlags, scriptParts } from "./define.ts";
import { declaredFlags, evaluate, innerOf, isReadOnly, type ScriptCommand } from "./evaluate.ts";
import { findScript } from "./stored-scripts.ts";
import { scriptKeys } from "./values.ts";

export const evalCommand = defineCommand<ScriptCommand>({
  ...scriptParts,
  name: "eval",
  code: 0x0c01,
  flags: scriptFlags,
  keySpecs: scriptKeys("RW"),
  since: "2.6.0",
  summary: "Runs Lua source code atomically",
  arguments: "script numkeys:integer key@0?* arg?*",
  runsScripts: true,
  /** A new script must be stored. */
  changesNothing: (context, { script }) =>
    isReadOnly(script) &&
    findScript(context.keyspace, innerOf(context).scripts.sha1(script)) !== null,
  scriptFlags: (_context, { script }) => declaredFlags(script),
  scriptSource: (_context, { script }) => script,
  preload: { keys: (context, { values }, needs) => values.preload(context, needs) },
  run: evaluate,
});
