/**
 * Runs a script for EVAL, EVALSHA and their read-only variants.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import { price } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { LoadedScript } from "../../lua/engine.ts";
import type { CommandContext, InnerCommands } from "../command.ts";
import { outOfMemory } from "../errors.ts";
import { compiled } from "./compiling.ts";
import { ScriptCommands } from "./host.ts";
import { flagsOf, readShebang } from "./shebang.ts";
import { findScript, storeScript } from "./stored-scripts.ts";
import type { ScriptValues } from "./values.ts";

/** A call with the source, or with its digest in hexadecimal. */
export interface ScriptCommand {
  readonly script: Buffer;
  readonly values: ScriptValues;
}

const randomBound = 2 ** 32;
const none = Buffer.alloc(0);

export const noScript = (): CommandError =>
  new CommandError("NOSCRIPT No matching script. Please use EVAL.");

/** @throws CommandError in a context that cannot run scripts. */
export function innerOf({ inner }: CommandContext): InnerCommands {
  if (inner === undefined) throw new CommandError("ERR scripts cannot run here");
  return inner;
}

/** Compiles a script if it is not in memory. @throws CommandError */
export function loadScript(context: CommandContext, name: string, source: Buffer): LoadedScript {
  const { scripts } = innerOf(context);
  const load = (fuel: number, heapBytesMax: number) =>
    scripts.load(name, () => withoutShebang(source), fuel, heapBytesMax);
  return compiled(context.keyspace.budget, name, load);
}

/** Line numbers in errors refer to the whole source. */
function withoutShebang(source: Buffer): Buffer {
  return source.subarray(readShebang(source)?.length ?? 0);
}

/** The flags in a script's shebang, or null if it has none. @throws CommandError */
export function declaredFlags(source: Buffer | null): string[] | null {
  const shebang = source && readShebang(source);
  return shebang && flagsOf(shebang);
}

/** `declaredFlags` for the digest of a stored script. */
export function storedFlags({ keyspace }: CommandContext, call: ScriptCommand): string[] | null {
  return declaredFlags(findScript(keyspace, digestIn(call.script)));
}

/** Whether a script promises to write nothing. @throws CommandError */
export function isReadOnly(source: Buffer): boolean {
  return declaredFlags(source)?.includes("no-writes") === true;
}

/** Whether a script has the flag "allow-oom". Null if it has no shebang, and therefore no flags. */
function allowsOom(source: Buffer): boolean | null {
  return declaredFlags(source)?.includes("allow-oom") ?? null;
}

export const writeFlagError = (): CommandError =>
  new CommandError("ERR Can not execute a script with write flag using *_ro command.");

/** For EVAL_RO and EVALSHA_RO. @throws CommandError if the script has a shebang that may write. */
export function checkReadOnly(source: Buffer | null): void {
  if (source !== null && readShebang(source) !== null && !isReadOnly(source))
    throw writeFlagError();
}

/** EVAL. Its script remains available for EVALSHA. */
export function evaluate(context: CommandContext, call: ScriptCommand, reply: Reply): void {
  const { keyspace } = context;
  const inner = innerOf(context);
  keyspace.budget.pay(call.script.length * price.examinedByte);
  const name = inner.scripts.nameOf(call.script);
  const readOnly = isReadOnly(call.script);
  const script = loadScript(context, name, call.script);
  if (inner.isRead) inner.keepSent?.(name, call.script);
  else storeScript(keyspace, name, call.script, false);
  runScript(
    context,
    script,
    call.values,
    !readOnly && !inner.isRead,
    reply,
    allowsOom(call.script),
  );
}

/** The EVALSHA argument as a string. A longer one is truncated, because it cannot match anyway. */
export const digestIn = (bytes: Buffer): string => bytes.toString("latin1", 0, 41).toLowerCase();

/** EVALSHA. */
export function evaluateStored(context: CommandContext, call: ScriptCommand, reply: Reply): void {
  const inner = innerOf(context);
  const { scripts, isRead } = inner;
  const name = digestIn(call.script);
  const source = findScript(context.keyspace, name);
  // EVAL_RO cannot store its script, but it remains in memory, and with its client.
  const code = source ?? (isRead && scripts.has(name) ? none : (inner.findSent?.(name) ?? null));
  if (code === null) throw noScript();
  const script = loadScript(context, name, code);
  const mayWrite = !isRead && source !== null && !isReadOnly(source);
  runScript(context, script, call.values, mayWrite, reply, allowsOom(source ?? none));
}

/**
 * Runs loaded code with the commands that the context allows.
 * @param allowsOom - Behavior above `maxmemory`. If true, all commands run. If false, the script is
 *   refused unless it only reads. If null, its first write is refused if it may add data.
 */
export function runScript(
  context: CommandContext,
  script: LoadedScript,
  values: ScriptValues,
  mayWrite: boolean,
  reply: Reply,
  allowsOom: boolean | null,
): void {
  const { keyspace, db } = context;
  const inner = innerOf(context);
  const host = new ScriptCommands(keyspace, inner, db.number, mayWrite);
  host.refusesGrowth = inner.isOutOfMemory === true && mayWrite && allowsOom !== true;
  if (host.refusesGrowth && allowsOom === false) throw new CommandError(outOfMemory);
  const seed = keyspace.random(randomBound);
  const { budget } = keyspace;
  const call = { args: values, keyCount: values.keyCount, fuel: host.fuel, host, seed, budget };
  const run = (): number => inner.scripts.run(script, call, reply);
  const used = mayWrite ? budget.changingAtMost(budget.memory.scriptChangeMax, run) : run();
  host.settle(host.fuel - used);
}
