/**
 * FCALL_RO function numkeys [key ...] [arg ...]
 *
 * Runs a function that has the flag "no-writes". Reply: its result.
 * https://redis.io/docs/latest/commands/fcall_ro/
 * @module
 */
import { defineCommand } from "../command.ts";
import { callFunction, type FunctionCall, functionParts } from "./call-function.ts";
import { scriptFlags } from "./define.ts";
import { scriptKeys } from "./values.ts";

export const fcallRo = defineCommand<FunctionCall>({
  ...functionParts,
  name: "fcall_ro",
  code: 0,
  flags: ["readonly", ...scriptFlags],
  keySpecs: scriptKeys("RO"),
  summary: "Works like FCALL, for a function with the flag no-writes",
  arguments: "function numkeys:integer key@0?* arg?*",
  run: (context, call, reply) => callFunction(context, call, true, reply),
});
