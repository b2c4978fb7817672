/**
 * The library `cjson`, as in lua-cjson 2.1.0 (https://www.kyne.au/~mark/software/lua-cjson.php).
 * This module contains its settings, which last until the end of a run.
 * @module
 */
import { luaType } from "../api.ts";
import type { HostFunction } from "../host-functions.ts";
import type { LuaInstance } from "../instance.ts";

/**
 * Maximum nesting depth of tables. A higher setting has no effect, because V8's stack is limited.
 */
export const depthMax = 1000;
export const digitsMax = 14;
const integerMax = 2147483647;

/** A table whose metatable has this field is encoded as an array, even if it is empty. */
export const arrayMark = "__is_cjson_array";
/** The name of such a metatable in the registry. */
export const arrayMetatable = "cjson.array";

export class JsonOptions {
  encodeDepth = depthMax;
  decodeDepth = depthMax;
  digits = digitsMax;
  keepsBuffer = true;
  /** Encodes a sparse array as an object instead of raising an error. */
  convertsSparse = false;
  /** An array is sparse if its greatest index exceeds both of these limits. */
  sparseRatio = 2;
  sparseSafe = 10;
  /**
   * How to encode NaN and infinity: true writes them literally, null writes null, and false raises
   * an error.
   */
  encodesInvalid: boolean | null = false;
  decodesInvalid = true;
  /** If true, decoded arrays are given `arrayMetatable`. */
  marksArrays = false;
}

/** Accessor functions, which change a setting if called with an argument and return its value. */
export function optionFunctions(
  lua: LuaInstance,
  options: () => JsonOptions,
): Record<string, HostFunction> {
  const { api } = lua;
  const integers = (min: number, max: number) => {
    const text = `expected integer between ${min} and ${max}`;
    return (L: number, index: number, old: number): number => {
      const value = api.lua_type(L, index) > luaType.nil ? lua.checkInt(L, index) : old;
      if (value < min || value > max) lua.raiseArgument(L, index, text);
      api.lua_pushnumber(L, value);
      return value;
    };
  };
  const depth = integers(1, integerMax);
  const limit = integers(0, integerMax);
  const digits = integers(1, digitsMax);
  const flag = (L: number, index: number, old: boolean): boolean => {
    if (api.lua_type(L, index) > luaType.boolean) lua.raiseArgument(L, index, "invalid option");
    const value = lua.isType(L, index, "boolean") ? api.lua_toboolean(L, index) !== 0 : old;
    api.lua_pushboolean(L, value ? 1 : 0);
    return value;
  };
  const setting =
    (count: number, change: (L: number, options: JsonOptions) => void): HostFunction =>
    (L) => {
      if (api.lua_gettop(L) > count) lua.raiseArgument(L, count + 1, "found too many arguments");
      api.lua_settop(L, count);
      change(L, options());
      return count;
    };
  return {
    encode_max_depth: setting(1, (L, now) => {
      now.encodeDepth = depth(L, 1, now.encodeDepth);
    }),
    decode_max_depth: setting(1, (L, now) => {
      now.decodeDepth = depth(L, 1, now.decodeDepth);
    }),
    encode_number_precision: setting(1, (L, now) => {
      now.digits = digits(L, 1, now.digits);
    }),
    encode_keep_buffer: setting(1, (L, now) => {
      now.keepsBuffer = flag(L, 1, now.keepsBuffer);
    }),
    encode_sparse_array: setting(3, (L, now) => {
      now.convertsSparse = flag(L, 1, now.convertsSparse);
      now.sparseRatio = limit(L, 2, now.sparseRatio);
      now.sparseSafe = limit(L, 3, now.sparseSafe);
    }),
    encode_invalid_numbers: setting(1, (L, now) => {
      if (lua.isType(L, 1, "string") && lua.text(L, 1) === "null") {
        now.encodesInvalid = null;
        lua.pushText(L, "null");
      } else now.encodesInvalid = flag(L, 1, now.encodesInvalid === true);
    }),
    decode_array_with_array_mt: setting(1, (L, now) => {
      now.marksArrays = flag(L, 1, now.marksArrays);
    }),
    decode_invalid_numbers: setting(1, (L, now) => {
      now.decodesInvalid = flag(L, 1, now.decodesInvalid);
    }),
  };
}
