/**
 * As in Redis, the flags that a script or function declares decide whether `maxmemory` refuses it
 * and whether CLIENT PAUSE WRITE delays it. Finding the flags takes a read, so it is done only
 * while one of these applies.
 * @module
 */

import type { Engine } from "../../../replica/api/engine-api.ts";
import type { Args } from "../../../state/commands/args.ts";
import type { CommandSpec } from "../../../state/commands/command.ts";
import { CommandError } from "../../../state/keyspace/errors.ts";
import { discardReply } from "../../../state/machine/discard.ts";

/** Null if the command runs no script with flags, or if it will fail. */
function flagsOf(engine: Engine, spec: CommandSpec | null, args: Args): readonly string[] | null {
  if (spec?.scriptFlags === undefined) return null;
  let flags: readonly string[] | null = null;
  const run: CommandSpec["run"] = (context, parsed) => {
    flags = spec.scriptFlags?.(context, parsed) ?? null;
  };
  try {
    engine.read({ ...spec, run }, 0, args, discardReply);
  } catch (error) {
    // The command reports the error when it runs.
    if (!(error instanceof CommandError)) throw error;
  }
  return flags;
}

/** True if `maxmemory` is exceeded, and the command's script may not start because of it. */
export function scriptLacksMemory(engine: Engine, spec: CommandSpec | null, args: Args): boolean {
  if (spec?.scriptFlags === undefined || !engine.isOutOfMemory) return false;
  const flags = flagsOf(engine, spec, args);
  return flags !== null && !flags.includes("allow-oom") && !flags.includes("no-writes");
}

/** True for a command that may need a log entry, but changes no key and no function. */
export function keepsData(engine: Engine, spec: CommandSpec | null, args: Args): boolean {
  if (spec?.name === "script|load" || spec?.name === "script|flush") return true;
  return flagsOf(engine, spec, args)?.includes("no-writes") === true;
}
