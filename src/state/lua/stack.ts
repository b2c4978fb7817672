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
export function stackSize(lua: LuaInstance, L: number): number {
  const base = lua.word(L + state.base);
  const bytes = lua.word(L + state.top) - base;
  lua.checked(base, bytes);
  return Math.floor(bytes / value.bytes);
}

/**
 * Returns the address of the string at 1-based index n and sets `lua.length`, or returns 0 if the
 * value has another type.
 */
export function stringOn(lua: LuaInstance, L: number, n: number): number {
  const at = lua.word(L + state.base) + (n - 1) * value.bytes;
  if (lua.word(at + value.type) !== luaType.string) return 0;
  const header = lua.word(at);
  return lua.located(header + string.text, header + string.length);
}
