/**
 * Reads the arguments of a function from Lua's memory. Calls to the C API would take most of the
 * time of a short command. The layout is that of `lua_State`, `TValue` and `TString` in lobject.h
 * and lstate.h of Lua 5.1 with 32-bit pointers, and belongs to the pinned file (module.ts).
 * @module
 */
import { luaType } from "./api.ts";
import type { LuaInstance } from "./instance.ts";

/** Offsets in bytes. */
const state = { top: 8, base: 12 };
const value = { type: 8, bytes: 16 };
const string = { length: 12, text: 16 };

/** Number of values on the stack of the running function, like `lua_gettop`. */
export function stackSize({ words }: LuaInstance, L: number): number {
  return (words[(L + state.top) >> 2] - baseOf(words, L)) / value.bytes;
}

function baseOf(words: Int32Array, L: number): number {
  return words[(L + state.base) >> 2];
}

/** Returns the address of the string at 1-based index n, or 0 if the value has another type. */
export function stringOn({ words }: LuaInstance, L: number, n: number): number {
  const at = baseOf(words, L) + (n - 1) * value.bytes;
  if (words[(at + value.type) >> 2] !== luaType.string) return 0;
  return words[at >> 2] + string.text;
}

/** Returns the length in bytes of the string at an address returned by `stringOn`. */
export function stringLength({ words }: LuaInstance, at: number): number {
  return words[(at - string.text + string.length) >> 2];
}
