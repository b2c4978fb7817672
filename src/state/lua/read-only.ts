/**
 * Read-only tables, as in Redis: the globals, the libraries and the metatable of strings. The
 * interpreter itself rejects any change to them (patches.ts), even through `rawset`.
 * @module
 */
import { assert } from "../../base/assert.ts";
import { globalsIndex } from "./api.ts";
import { addFunctions, type HostFunction } from "./host-functions.ts";
import type { LuaInstance } from "./instance.ts";
import { readOnly, refuseWritePlace } from "./patches.ts";

/** Call before any other function is added to the module. */
export function addRefusal(lua: LuaInstance): void {
  const refuse: HostFunction = (L) => lua.raise(L, "Attempt to modify a readonly table", 0);
  assert(addFunctions(lua.api, [refuse]) === refuseWritePlace, "another table of functions");
}

const markOf = (lua: LuaInstance, index: number): number =>
  lua.checked(lua.api.lua_topointer(lua.main, index) + readOnly.offset, 1);

/** Makes the table on top of the stack and all tables reachable from it read-only, then pops it. */
export function protectTop(lua: LuaInstance): void {
  const { api, bytes, main: L } = lua;
  if (lua.isType(L, -1, "table") && (bytes[markOf(lua, -1)] & readOnly.bit) === 0) {
    bytes[markOf(lua, -1)] |= readOnly.bit;
    if (api.lua_getmetatable(L, -1) !== 0) protectTop(lua);
    api.lua_pushnil(L);
    while (api.lua_next(L, -2) !== 0) protectTop(lua);
  }
  lua.pop(L);
}

/** Protects all tables that a script can reach when it starts. */
export function protectAll(lua: LuaInstance): void {
  const { api, main: L } = lua;
  api.lua_pushvalue(L, globalsIndex);
  protectTop(lua);
  lua.pushText(L, "");
  api.lua_getmetatable(L, -1);
  protectTop(lua);
  lua.pop(L);
}

/** Like `lua_rawset` on the main thread, for a read-only table. */
export function setProtected(lua: LuaInstance, index: number): void {
  const mark = markOf(lua, index);
  lua.bytes[mark] &= ~readOnly.bit;
  lua.api.lua_rawset(lua.main, index);
  lua.bytes[mark] |= readOnly.bit;
}
