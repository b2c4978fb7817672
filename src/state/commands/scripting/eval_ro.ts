/**
 * EVAL_RO script numkeys [key ...] [arg ...]
 *
 * Runs a Lua script that only reads. It needs no log entry. Reply: its result.
 * https://redis.io/docs/latest/commands/eval_ro/
 * @module
 */
import { defineCommand } from "../command.ts";
import { scriptFlags, scriptParts } from "./define.ts";
import { checkReadOnly, declaredFlags, evaluate, type ScriptCommand } from "./evaluate.ts";
import { scriptKeys } from "./values.ts";

export const evalRo = defineCommand<ScriptCommand>({
  ...scriptParts,
  name: "eval_ro",
  code: 0,
  flags: ["readonly", ...scriptFlags],
  keySpecs: scriptKeys("RO"),
  since: "7.0.0",
  summary: "Works like EVAL, but rejects writes",
  arguments: "script numkeys:integer key@0?* arg?*",
  scriptFlags: (_context, { script }) => declaredFlags(script),
  run(context, call, reply) {
    checkReadOnly(call.script);
    evaluate(context, call, reply);
  },
});
