/**
 * Creates the Lua interpreter of a node: shortly after startup if the database contains scripts,
 * otherwise when the first script needs it.
 * @module
 */
import { isStrongroomError } from "../base/errors.ts";
import { valueBytesFor } from "../base/memory-budget.ts";
import { readLuaFile, sha1Hex, sha256Hex } from "../platform/process/lua-file.ts";
import { countScripts } from "../state/commands/scripting/stored-scripts.ts";
import { LuaEngine } from "../state/lua/engine.ts";
import { luaModule } from "../state/lua/module.ts";
import { keptBytesMax, ScriptRuntime } from "../state/lua/runtime.ts";
import type { WasmModule } from "../state/lua/webassembly.ts";
import type { Replica } from "./replica.ts";

/** Compiled once for all nodes of a process. */
let compiled: WasmModule | null = null;

/** Delay after startup, in milliseconds, so that clients get their first replies sooner. */
const preparationMs = 200;

/**
 * Creates the interpreter if the database contains scripts, so that the first script does not have
 * to wait.
 */
export async function prepareScripts(replica: Replica): Promise<void> {
  const { machine, node } = replica;
  await node.scheduler.delay(preparationMs);
  if (!replica.state.isServing || machine.midEntry) return;
  machine.databases.beginCommand(true);
  try {
    const { scripts, functions } = countScripts(machine.databases);
    if (scripts + functions > 0) node.scripts.prepare();
  } catch (error) {
    // The error is reported when the first script runs.
    if (!isStrongroomError(error)) throw error;
  }
}

/** @param memoryBytes - Memory of the machine or container. */
export function openScripts(memoryBytes = Number.POSITIVE_INFINITY): ScriptRuntime {
  const open = (): LuaEngine => {
    compiled ??= luaModule(readLuaFile(), sha256Hex);
    return new LuaEngine(compiled, sha1Hex);
  };
  return new ScriptRuntime(open, sha1Hex, Math.min(keptBytesMax, 2 * valueBytesFor(memoryBytes)));
}
