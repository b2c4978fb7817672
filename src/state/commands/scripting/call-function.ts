/**
 * Runs a function for FCALL and FCALL_RO.
 * @module
 */

import { shortNameBytesMax } from "../../../base/long-names.ts";
import type { Reply } from "../../../resp/reply.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { LibraryFunction } from "../../lua/register-function.ts";
import type { Args } from "../args.ts";
import type { CommandContext } from "../command.ts";
import { innerOf, runScript, writeFlagError } from "./evaluate.ts";
import { findFunction, openLibrary } from "./libraries.ts";
import { ScriptValues } from "./values.ts";

export interface FunctionCall {
  readonly name: Buffer;
  /** Or the error of the number of keys. Redis first checks whether the function exists. */
  readonly values: ScriptValues | CommandError;
}

function valuesOrError(args: Args): ScriptValues | CommandError {
  try {
    return new ScriptValues(args, 1, "ERR Bad number of keys provided");
  } catch (error) {
    if (error instanceof CommandError) return error;
    throw error;
  }
}

function openFunction(context: CommandContext, library: string, name: string) {
  const { image, functions } = openLibrary(context.keyspace, innerOf(context).scripts, library);
  const isMeant = (one: LibraryFunction): boolean => one.name.toLowerCase() === name.toLowerCase();
  const { reference, flags } = (functions.get(name) ??
    functions.values().find(isMeant)) as LibraryFunction;
  return { image, reference, flags };
}

export const functionParts = {
  arity: -3,
  keys: { first: 0, last: 0, step: 0 },
  readKind: "script",
  group: "scripting",
  since: "7.0.0",
  complexity: "That of the function",
  parse: (args: Args): FunctionCall => ({
    // A longer name cannot exist, nor can its prefix, and it might not fit into a string.
    name: args.bytes(0).subarray(0, shortNameBytesMax + 1),
    values: valuesOrError(args),
  }),
  scriptFlags(context: CommandContext, call: FunctionCall): readonly string[] | null {
    const name = call.name.toString("latin1");
    const found = findFunction(context.keyspace, name);
    return found && openFunction(context, found.library, name).flags;
  },
} as const;

/** @param isReadOnly - FCALL_RO, which refuses functions that may write. */
export function callFunction(
  context: CommandContext,
  call: FunctionCall,
  isReadOnly: boolean,
  reply: Reply,
): void {
  const { keyspace } = context;
  const { isRead } = innerOf(context);
  const name = call.name.toString("latin1");
  const found = findFunction(keyspace, name);
  if (found === null) throw new CommandError("ERR Function not found");
  if (call.values instanceof CommandError) throw call.values;
  if (isReadOnly && !found.isReadOnly) throw writeFlagError();
  const { image, reference, flags } = openFunction(context, found.library, name);
  const loaded = { name, image, reference, isFunction: true };
  runScript(
    context,
    loaded,
    call.values,
    !found.isReadOnly && !isRead,
    reply,
    flags.includes("allow-oom"),
  );
}
