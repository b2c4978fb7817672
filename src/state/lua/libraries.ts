/**
 * Prepares an instance for scripts: opens the libraries that Redis offers, and protects them.
 * @module
 */
import { collect, globalsIndex, registryIndex } from "./api.ts";
import { baseFunctions } from "./base-functions.ts";
import { bitFunctions } from "./bit.ts";
import { decodeFunction } from "./cjson/decode.ts";
import { encodeFunction } from "./cjson/encode.ts";
import { arrayMark, arrayMetatable, type JsonOptions, optionFunctions } from "./cjson/options.ts";
import { addFunctions, type HostFunction } from "./host-functions.ts";
import type { LuaInstance } from "./instance.ts";
import { packFunction } from "./msgpack-pack.ts";
import { unpackFunctions } from "./msgpack-unpack.ts";
import { randomFunctions, type ScriptRandom } from "./random.ts";
import { addRefusal, protectAll, protectTop } from "./read-only.ts";
import { type RedisState, redisConstants, redisFunctions } from "./redis-api.ts";
import { formatFunction } from "./string-format.ts";
import { structFunctions } from "./struct.ts";

/** The state of the libraries in the current run. */
export interface LibraryState extends RedisState {
  json: JsonOptions;
  /** The amount of fuel at the start of the run. */
  firstFuel: number;
  readonly random: ScriptRandom;
}

type Functions = Readonly<Record<string, HostFunction>>;
type Constants = Readonly<Record<string, string | number>>;

/** Roughly the speed of one core. */
const fuelPerSecond = 2e8;

const allowedGlobals: ReadonlySet<string> = new Set(
  [
    "_G _VERSION assert collectgarbage coroutine error gcinfo getmetatable ipairs load loadstring",
    "next pairs pcall rawequal rawget rawset select setmetatable tonumber tostring type unpack",
    "xpcall string table math bit cjson cmsgpack struct os redis server",
  ].flatMap((line) => line.split(" ")),
);

const constants: Readonly<Record<string, Constants>> = {
  redis: redisConstants,
  cjson: { _NAME: "cjson", _VERSION: "2.1.0" },
  cmsgpack: {
    _NAME: "cmsgpack",
    _VERSION: "lua-cmsgpack 0.4.0",
    _COPYRIGHT: "Copyright (C) 2012, Salvatore Sanfilippo",
    _DESCRIPTION: "MessagePack C implementation for Lua",
  },
};

/** Names of fields that are set or read by name while a script runs. */
const fieldNames = [
  ...["err", "ok", "source", "line", "ignore_error_stats_update", "map", "set", "double"],
  ...["big_number", "verbatim_string", "string", "format", "KEYS", "ARGV", "@user_script"],
  ...[arrayMark, arrayMetatable],
];

function openOriginals({ api, main: L }: LuaInstance): void {
  const open = ["luaopen_base", "luaopen_table", "luaopen_string", "luaopen_math"] as const;
  for (const name of open) {
    api[name](L);
    api.lua_settop(L, 0);
  }
}

/** A C library function, which can be called from another function on the same stack. */
function original(lua: LuaInstance, library: string, name: string): HostFunction {
  const { api, main: L } = lua;
  api.lua_getfield(L, globalsIndex, lua.name(library));
  api.lua_getfield(L, -1, lua.name(name));
  const code = api.lua_tocfunction(L, -1);
  api.lua_settop(L, 0);
  return api.__indirect_function_table.get(code) as HostFunction;
}

/** Pushes a copy of a library, which the script may change. */
function copyLibrary(lua: LuaInstance, L: number, name: string): number {
  const { api } = lua;
  api.lua_createtable(L, 0, 0);
  api.lua_getfield(L, globalsIndex, lua.name(name));
  api.lua_pushnil(L);
  while (api.lua_next(L, -2) !== 0) {
    api.lua_pushvalue(L, -2);
    api.lua_insert(L, -2);
    api.lua_rawset(L, -5);
  }
  lua.pop(L);
  return 1;
}

function ownLibraries(lua: LuaInstance, state: LibraryState): Record<string, Functions> {
  const options = (): JsonOptions => state.json;
  return {
    _G: baseFunctions(lua, {
      tonumber: original(lua, "_G", "tonumber"),
      loadstring: original(lua, "_G", "loadstring"),
    }),
    string: { format: formatFunction(lua, original(lua, "string", "format")) },
    math: randomFunctions(lua, state.random),
    bit: bitFunctions(lua),
    cjson: {
      encode: encodeFunction(lua, options),
      decode: decodeFunction(lua, options),
      ...optionFunctions(lua, options),
      new: (L) => copyLibrary(lua, L, "cjson"),
    },
    cmsgpack: { pack: packFunction(lua), ...unpackFunctions(lua) },
    struct: structFunctions(lua),
    os: {
      /** Replicas must agree, so the time is derived from the work that the script has done. */
      clock(L) {
        lua.api.lua_pushnumber(L, (state.firstFuel - lua.fuel) / fuelPerSecond);
        return 1;
      },
    },
    redis: redisFunctions(lua, state),
  };
}

/** Adds fields to the table `name`, which is created if it does not exist. */
function fill(lua: LuaInstance, name: string, functions: Functions, values: Constants): void {
  const { api, main: L } = lua;
  api.lua_getfield(L, globalsIndex, lua.name(name));
  if (!lua.isType(L, -1, "table")) {
    api.lua_createtable(L, 0, 0);
    api.lua_pushvalue(L, -1);
    api.lua_setfield(L, globalsIndex, lua.name(name));
  }
  const first = addFunctions(api, Object.values(functions));
  for (const [n, field] of Object.keys(functions).entries()) {
    api.lua_pushcclosure(L, first + n, 0);
    api.lua_setfield(L, -2, lua.name(field));
  }
  for (const [field, value] of Object.entries(values)) {
    if (typeof value === "number") api.lua_pushnumber(L, value);
    else lua.pushText(L, value);
    api.lua_setfield(L, -2, lua.name(field));
  }
  api.lua_settop(L, 0);
}

function removeOtherGlobals(lua: LuaInstance): void {
  const { api, main: L } = lua;
  const names: string[] = [];
  api.lua_pushnil(L);
  while (api.lua_next(L, globalsIndex) !== 0) {
    lua.pop(L);
    names.push(lua.text(L, -1) as string);
  }
  for (const name of names.filter((each) => !allowedGlobals.has(each))) {
    api.lua_pushnil(L);
    api.lua_setfield(L, globalsIndex, lua.name(name));
  }
}

/** Makes reading an unknown global an error. */
function refuseUnknownGlobals(lua: LuaInstance): void {
  const { api, main: L } = lua;
  const refuse: HostFunction = (thread) => {
    const name = lua.text(thread, 2);
    return lua.raise(thread, `Script attempted to access nonexistent global variable '${name}'`);
  };
  api.lua_createtable(L, 0, 1);
  api.lua_pushcclosure(L, addFunctions(api, [refuse]), 0);
  api.lua_setfield(L, -2, lua.name("__index"));
  api.lua_setmetatable(L, globalsIndex);
}

/** Call once for each new instance. */
export function openLibraries(lua: LuaInstance, state: LibraryState): void {
  const { api, main: L } = lua;
  for (const name of fieldNames) lua.name(name);
  addRefusal(lua);
  openOriginals(lua);
  const own = ownLibraries(lua, state);
  for (const [name, functions] of Object.entries(own)) {
    fill(lua, name, functions, constants[name] ?? {});
  }
  api.lua_getfield(L, globalsIndex, lua.name("cjson"));
  api.lua_pushlightuserdata(L, 0);
  api.lua_setfield(L, -2, lua.name("null"));
  api.lua_getfield(L, globalsIndex, lua.name("redis"));
  api.lua_setfield(L, globalsIndex, lua.name("server"));
  api.lua_createtable(L, 0, 1);
  api.lua_pushboolean(L, 1);
  api.lua_setfield(L, -2, lua.name(arrayMark));
  api.lua_pushvalue(L, -1);
  protectTop(lua);
  api.lua_setfield(L, registryIndex, lua.name(arrayMetatable));
  api.lua_settop(L, 0);
  removeOtherGlobals(lua);
  refuseUnknownGlobals(lua);
  protectAll(lua);
  api.lua_gc(L, collect, 0);
}
