/**
 * The globals of a function library while it is loaded. As in Redis, its top-level code can only
 * register functions, log, and read a few constants. A library that could do more here would fail
 * to load when the data moves back to Redis.
 * @module
 */
import { globalsIndex } from "./api.ts";
import type { LuaInstance } from "./instance.ts";
import { protectTop, setProtected } from "./read-only.ts";

/** The names of the `redis` table. */
const apiNames = ["redis", "server"];
/** Its fields that exist during loading, besides `register_function`. */
const apiFields = [
  ...["log", "LOG_DEBUG", "LOG_VERBOSE", "LOG_NOTICE", "LOG_WARNING"],
  ...["REDIS_VERSION", "REDIS_VERSION_NUM"],
];

/** The position of the hidden globals on the stack of the main thread. */
const hidden = 1;

/** Pushes the `redis` table of a loading library. Reading any other field of it is an error. */
function pushApi(lua: LuaInstance, register: number): void {
  const { api, main: L } = lua;
  api.lua_createtable(L, 0, apiFields.length + 1);
  api.lua_getfield(L, hidden, lua.name("redis"));
  for (const field of apiFields) {
    api.lua_getfield(L, -1, lua.name(field));
    api.lua_setfield(L, -3, lua.name(field));
  }
  lua.pop(L);
  lua.pushText(L, "register_function");
  api.lua_pushcclosure(L, register, 0);
  api.lua_rawset(L, -3);
  api.lua_getmetatable(L, globalsIndex);
  api.lua_setmetatable(L, -2);
  api.lua_pushvalue(L, -1);
  protectTop(lua);
}

/**
 * Moves all globals into a table, which it leaves on the empty stack for `restoreGlobals`.
 * @param register - The index of `redis.register_function` in the module's table.
 */
export function hideGlobals(lua: LuaInstance, register: number): void {
  const { api, main: L } = lua;
  api.lua_createtable(L, 0, 0);
  api.lua_pushnil(L);
  while (api.lua_next(L, globalsIndex) !== 0) {
    api.lua_pushvalue(L, -2);
    api.lua_insert(L, -2);
    api.lua_rawset(L, hidden);
    api.lua_pushvalue(L, -1);
    api.lua_pushnil(L);
    setProtected(lua, globalsIndex);
  }
  pushApi(lua, register);
  for (const name of apiNames) {
    lua.pushText(L, name);
    api.lua_pushvalue(L, -2);
    setProtected(lua, globalsIndex);
  }
  lua.pop(L);
}

/** Gives the library's functions the globals of a script, and clears the stack. */
export function restoreGlobals(lua: LuaInstance): void {
  const { api, main: L } = lua;
  api.lua_settop(L, hidden);
  api.lua_pushnil(L);
  while (api.lua_next(L, hidden) !== 0) {
    api.lua_pushvalue(L, -2);
    api.lua_insert(L, -2);
    setProtected(lua, globalsIndex);
  }
  api.lua_settop(L, 0);
}
