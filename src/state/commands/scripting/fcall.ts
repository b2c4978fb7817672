/**
 * FCALL function numkeys [key ...] [arg ...]
 *
 * Runs a function of a library. A function with the flag "no-writes" needs no log entry. Reply: its
 * result.
 * https://redis.io/docs/latest/commands/fcall/
 * @module
 */
import { defineCommand } from "../command.ts";
import { callFunction, type FunctionCall, functionParts } from "./call-function.ts";
import { scriptFlags } from "./define.ts";
import { findFunction, sourceOfFunction } from "./libraries.ts";
import { ScriptValues, scriptKeys } from "./values.ts";

export const fcall = defineCommand<FunctionCall>({
  ...functionParts,
  name: "fcall",
  code: 0x0c05,
  flags: scriptFlags,
  keySpecs: scriptKeys("RW"),
  summary: "Runs a function of a stored library",
  arguments: "function numkeys:integer key@0?* arg?*",
  runsScripts: true,
  changesNothing: ({ keyspace }, { name }) =>
    findFunction(keyspace, name.toString("latin1"))?.isReadOnly === true,
  scriptSource: ({ keyspace }, { name }) => sourceOfFunction(keyspace, name.toString("latin1")),
  preload: {
    keys(context, { values }, needs) {
      if (values instanceof ScriptValues) values.preload(context, needs);
    },
  },
  run: (context, call, reply) => callFunction(context, call, false, reply),
});
