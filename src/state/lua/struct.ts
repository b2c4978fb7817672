/**
 * The `struct` library: packs values into strings and unpacks them. Each function is one walk over
 * the options of the format in its first argument, so the leftmost error is reported.
 * The calls into Lua consume fuel, so their sequence is part of the price.
 * https://redis.io/docs/latest/develop/programmability/lua-api/#struct-library
 * @module
 */

import { ByteCollector } from "./byte-collector.ts";
import type { HostFunction } from "./host-functions.ts";
import type { LuaInstance } from "./instance.ts";
import { luaPrice } from "./prices.ts";
import { FormatError, StructFormat } from "./struct-format.ts";
import { readNumber, writeNumber } from "./struct-numbers.ts";

/** Handles the option whose value begins at `offset`. @returns the bytes that the value takes. */
type Visitor = (option: StructFormat, offset: number) => number;

function formatOf(lua: LuaInstance, L: number): StructFormat {
  const at = lua.checkString(L, 1);
  lua.charge(lua.length * luaPrice.structItem);
  return new StructFormat(lua.textAt(at, lua.length));
}

/** Lays out the values one after another, from offset `from`. @returns the offset after them. */
function walk(
  lua: LuaInstance,
  L: number,
  format: StructFormat,
  from: number,
  visit: Visitor,
): number {
  let offset = from;
  try {
    while (format.next(offset)) {
      offset += format.padding;
      offset += visit(format, offset);
    }
    return offset;
  } catch (error) {
    if (!(error instanceof FormatError)) throw error;
    const { argument, message } = error;
    return argument === 0 ? lua.raise(L, message) : lua.raiseArgument(L, argument, message);
  }
}

/**
 * `pack(format, ...)`. `x` is a zero byte and takes no argument. `cN` takes the first N bytes of a
 * string, `c0` takes all of them, and `s` adds a zero byte to them.
 */
function pack(lua: LuaInstance, L: number, out: ByteCollector): number {
  let argument = 2;
  out.begin();
  walk(lua, L, formatOf(lua, L), 0, (format, offset) => {
    const { option, size } = format;
    lua.charge(luaPrice.structItem);
    while (out.at < offset) out.byte(0);
    if (option === "c" || option === "s") {
      const at = lua.checkString(L, argument++);
      // Like Redis, this blames the argument after the string.
      if (lua.length < size) lua.raiseArgument(L, argument, "string too short");
      out.bytes(lua.bytes, at, at + (size || lua.length));
    } else if (option !== "x") writeNumber(out, format, lua.api.luaL_checknumber(L, argument++));
    if (option === "s" || option === "x") out.byte(0);
    return out.at - offset;
  });
  out.push(lua, L);
  return 1;
}

/**
 * Removes the last result, and returns it as the length of a `c0`. A negative number or NaN gives a
 * length that exceeds any input.
 */
function popLength(lua: LuaInstance, L: number, results: number): number {
  if (results === 0 || lua.api.lua_isnumber(L, -1) === 0)
    lua.raise(L, "format 'c0' needs a previous size");
  const length = lua.api.lua_tonumber(L, -1);
  lua.pop(L);
  return length >= 0 ? Math.trunc(length) : Number.POSITIVE_INFINITY;
}

/** Pushes the bytes from `at` to a zero byte before `end`. @returns their number, with the zero. */
function pushTerminated(lua: LuaInstance, L: number, at: number, end: number): number {
  // The search stops at `end` at the latest, because Lua stores a zero byte after each string.
  const length = lua.bytes.indexOf(0, at) - at;
  lua.chargeBytes(length);
  if (at + length >= end) lua.raise(L, "unfinished string in data");
  lua.api.lua_pushlstring(L, lua.checked(at, length), length);
  return length + 1;
}

/** `unpack(format, data [, position])`: the values, then the position after them, both from 1. */
function unpack(lua: LuaInstance, L: number): number {
  const { api } = lua;
  const options = formatOf(lua, L);
  const start = lua.checkString(L, 2);
  const end = start + lua.length;
  const position = api.lua_gettop(L) > 2 ? lua.checkInt(L, 3) : 1;
  if (position < 1) lua.raiseArgument(L, 3, "offset must be 1 or greater");
  let results = 0;
  const after = walk(lua, L, options, position - 1, (format, offset) => {
    const { option } = format;
    const at = start + offset;
    lua.charge(luaPrice.structItem);
    const size = option === "c" && format.size === 0 ? popLength(lua, L, results--) : format.size;
    if (at + size > end) lua.raiseArgument(L, 2, "data string too short");
    if (api.lua_checkstack(L, 2) === 0) lua.raise(L, "stack overflow (too many results)");
    if (option === "x") return size;
    results++;
    if (option === "s") return pushTerminated(lua, L, at, end);
    if (option === "c") api.lua_pushlstring(L, at, size);
    else api.lua_pushnumber(L, readNumber(lua.bytes, at, format));
    return size;
  });
  api.lua_pushnumber(L, after + 1);
  return results + 1;
}

/** `size(format)`: the length of what `pack` returns, if that does not depend on the values. */
function measure(lua: LuaInstance, L: number): number {
  const total = walk(lua, L, formatOf(lua, L), 0, ({ option, size }) => {
    if (size > 0) return size;
    return lua.raiseArgument(L, 1, `option '${option === "s" ? "s" : "c0"}' has no fixed size`);
  });
  lua.api.lua_pushnumber(L, total);
  return 1;
}

export function structFunctions(
  lua: LuaInstance,
): Record<"pack" | "unpack" | "size", HostFunction> {
  const out = new ByteCollector(lua);
  return {
    pack: (L) => pack(lua, L, out),
    unpack: (L) => unpack(lua, L),
    size: (L) => measure(lua, L),
  };
}
