/**
 * Global functions that differ from Lua 5.1's: `pcall` returns the text of an error reply instead
 * of its table, `load` reads all pieces before it parses them, and `tonumber` reads 64-bit integers
 * in other bases.
 * @module
 */
import { luaType, multipleResults } from "./api.ts";
import type { HostFunction } from "./host-functions.ts";
import type { LuaInstance } from "./instance.ts";

const decimal = 10;

/** The C library functions that these wrappers call. */
interface Originals {
  readonly tonumber: HostFunction;
  readonly loadstring: HostFunction;
}

/** Lua's own `tonumber` reads at most 32 bits in bases other than 10. */
function toNumber(lua: LuaInstance, original: HostFunction): HostFunction {
  const { api } = lua;
  return (L) => {
    if (api.lua_gettop(L) < 2 || api.lua_tonumber(L, 2) === decimal) return original(L);
    const base = lua.checkInt(L, 2);
    const at = lua.checkString(L, 1);
    if (base < 2 || base > 36) lua.raiseArgument(L, 2, "base out of range");
    lua.charge(300 + 25 * lua.length);
    const value = parseInteger(lua.textAt(at, lua.length), base);
    if (value === null) api.lua_pushnil(L);
    else api.lua_pushnumber(L, value);
    return 1;
  };
}

/** Like C's `strtoul` with 64 bits. */
function parseInteger(text: string, base: number): number | null {
  const pattern = base === 16 ? /^\s*([+-]?)(?:0x)?([\da-z]+)\s*$/i : /^\s*([+-]?)([\da-z]+)\s*$/i;
  const [, sign, digits] = pattern.exec(text) ?? [];
  if (digits === undefined) return null;
  let value = 0n;
  for (const digit of digits) {
    const worth = Number.parseInt(digit, 36);
    if (worth >= base) return null;
    if (value < 2n ** 64n) value = value * BigInt(base) + BigInt(worth);
  }
  if (value >= 2n ** 64n) return Number(2n ** 64n - 1n);
  return Number(sign === "-" ? BigInt.asUintN(64, -value) : value);
}

/** Leaves the results of a protected call on the stack, as Redis does. */
function protectedCall(lua: LuaInstance): HostFunction {
  const { api } = lua;
  return (L) => {
    // Without arguments, Redis calls the first result, `true`, which fails.
    if (api.lua_gettop(L) === 0) api.lua_pushboolean(L, 1);
    const failed = api.lua_pcall(L, api.lua_gettop(L) - 1, multipleResults, 0) !== 0;
    if (failed && lua.isType(L, -1, "table")) {
      api.lua_getfield(L, -1, lua.name("err"));
      if (lua.isType(L, -1, "string")) api.lua_replace(L, -2);
      else lua.pop(L);
    }
    api.lua_pushboolean(L, failed ? 0 : 1);
    api.lua_insert(L, 1);
    return api.lua_gettop(L);
  };
}

/** Pushes the values that `load` returns when its reader function fails. */
function refuse(lua: LuaInstance, L: number, text: string): number {
  lua.api.lua_pushnil(L);
  lua.pushField(L, "err", `ERR ${text}`);
  return 2;
}

/**
 * `load` reads the source in pieces from a function. That function must not run inside the parser,
 * because a garbage collection could free the name of the chunk there (CVE-2025-49844).
 */
function loadPieces(lua: LuaInstance, load: HostFunction): HostFunction {
  const { api } = lua;
  return (L) => {
    api.luaL_checktype(L, 1, luaType.function);
    const name = api.lua_gettop(L) > 1 ? (lua.text(L, 2) ?? "=(load)") : "=(load)";
    api.lua_settop(L, 1);
    lua.pushText(L, "");
    for (;;) {
      api.lua_pushvalue(L, 1);
      if (api.lua_pcall(L, 0, 1, 0) !== 0) return refuse(lua, L, lua.text(L, -1) ?? "");
      if (lua.isType(L, -1, "nil")) break;
      if (lua.stringAt(L, -1) === 0) {
        api.luaL_where(L, 1);
        return refuse(lua, L, `${lua.text(L, -1)}reader function must return a string`);
      }
      if (lua.length === 0) break;
      api.lua_concat(L, 2);
    }
    lua.pop(L);
    api.lua_remove(L, 1);
    lua.pushText(L, name);
    return load(L);
  };
}

export function baseFunctions(lua: LuaInstance, from: Originals): Record<string, HostFunction> {
  return {
    tonumber: toNumber(lua, from.tonumber),
    pcall: protectedCall(lua),
    load: loadPieces(lua, from.loadstring),
  };
}
