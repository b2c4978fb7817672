/**
 * The exports of the Lua module that this folder uses: the C API of Lua 5.1
 * (https://www.lua.org/manual/5.1/manual.html#3) and a few functions of the C library. Pointers are
 * offsets in the module's memory. `L` is a Lua thread.
 * @module
 */
import type { WasmGlobal, WasmMemory, WasmTable } from "./webassembly.ts";

/** Pseudo-indices into the Lua stack. */
export const registryIndex = -10000;
export const globalsIndex = -10002;

/** Return values of `lua_type`. */
export const luaType = {
  none: -1,
  nil: 0,
  boolean: 1,
  lightUserdata: 2,
  number: 3,
  string: 4,
  table: 5,
  function: 6,
} as const;

/** The `resultCount` that tells `lua_pcall` to return all results. */
export const multipleResults = -1;
export const collect = 2;

type Call = (L: number, index: number) => number;
type Act = (L: number, index: number) => void;

export interface LuaApi {
  readonly memory: WasmMemory;
  readonly fuel: WasmGlobal;
  readonly depth: WasmGlobal;
  readonly stackLow: WasmGlobal;
  readonly __indirect_function_table: WasmTable;
  __wasm_call_ctors(): void;
  emscripten_stack_init(): void;
  emscripten_stack_get_base(): number;
  emscripten_stack_get_end(): number;
  stackSave(): number;
  stackRestore(pointer: number): void;
  setThrew(threw: number, value: number): void;
  malloc(bytes: number): number;

  luaL_newstate(): number;
  luaopen_base(L: number): number;
  luaopen_table(L: number): number;
  luaopen_string(L: number): number;
  luaopen_math(L: number): number;
  lua_gc(L: number, what: number, data: number): number;

  lua_gettop(L: number): number;
  lua_settop: Act;
  lua_checkstack: Call;
  lua_pushvalue: Act;
  lua_insert: Act;
  lua_remove: Act;
  lua_replace: Act;

  lua_type: Call;
  lua_typename: Call;
  lua_isnumber: Call;
  lua_toboolean: Call;
  lua_tonumber: Call;
  lua_objlen: Call;
  lua_touserdata: Call;
  lua_tocfunction: Call;
  lua_topointer: Call;
  /** Converts a number on the stack to a string. */
  lua_tolstring(L: number, index: number, length: number): number;

  lua_pushnil(L: number): void;
  lua_pushboolean: Act;
  lua_pushnumber: Act;
  lua_pushlightuserdata: Act;
  lua_pushlstring(L: number, start: number, length: number): void;
  lua_pushcclosure(L: number, code: number, upvalues: number): void;
  lua_newuserdata: Call;

  lua_createtable(L: number, items: number, fields: number): void;
  lua_getmetatable: Call;
  lua_setmetatable: Call;
  lua_getfield(L: number, index: number, name: number): void;
  lua_setfield(L: number, index: number, name: number): void;
  lua_rawget: Act;
  lua_rawset: Act;
  lua_rawgeti(L: number, index: number, n: number): void;
  lua_rawseti(L: number, index: number, n: number): void;
  lua_next: Call;

  lua_concat: Act;
  lua_error(L: number): never;
  lua_pcall(L: number, argumentCount: number, resultCount: number, handler: number): number;
  luaL_loadbuffer(L: number, start: number, length: number, name: number): number;
  luaL_ref: Call;
  luaL_where(L: number, level: number): void;
  luaL_argerror(L: number, index: number, text: number): never;
  luaL_checktype(L: number, index: number, type: number): void;
  luaL_checknumber: Call;
  luaL_checklstring(L: number, index: number, length: number): number;
  lua_getstack(L: number, level: number, record: number): number;
  lua_getinfo(L: number, what: number, record: number): number;
}
