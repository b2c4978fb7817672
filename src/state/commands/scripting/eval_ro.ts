/**
 * EVAL_RO script numkeys [key ...] [arg ...]
 *
 * Runs a Lua script that only reads. It needs no log entry. Reply: its result. Complexity: that of
 * the script. https://redis.io/docs/latest/commands/eval_ro/
 * @module
 */
import { defineCommand } from "../command.ts";
import { scriptFlags, scriptParts } from "./define.ts";
import { evaluate, type ScriptCommand } from "./evaluate.ts";
import { scriptKeys } from "./values.ts";

export const evalRo = defineCommand<ScriptCommand>({
  ...scriptParts,
  name: "eval_ro",
  code: 0,
  flags: ["readonly", ...scriptFlags],
  keySpecs: scriptKeys("RO", true),
  since: "7.0.0",
  summary: "Execute a read-only Lua script server side",
  run: evaluate,
});
