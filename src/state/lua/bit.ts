/**
 * The library `bit`: operations on 32-bit integers, as in Lua BitOp 1.0.2
 * (https://bitop.luajit.org/api.html).
 * @module
 */
import type { HostFunction } from "./host-functions.ts";
import type { LuaInstance } from "./instance.ts";

/** Adding this number shifts the low 32 bits of an integer into the low bits of the mantissa. */
const shifted = 6755399441055744;
const double = new Float64Array(1);
const halves = new Int32Array(double.buffer);

export function bitFunctions(lua: LuaInstance): Record<string, HostFunction> {
  const { api } = lua;
  const argument = (L: number, index: number): number => {
    double[0] = api.luaL_checknumber(L, index) + shifted;
    return halves[0];
  };
  const returning =
    (calculate: (L: number) => number): HostFunction =>
    (L) => {
      api.lua_pushnumber(L, calculate(L) | 0);
      return 1;
    };
  const folding = (combine: (one: number, other: number) => number): HostFunction =>
    returning((L) => {
      let value = argument(L, 1);
      for (let n = api.lua_gettop(L); n > 1; n--) value = combine(value, argument(L, n));
      return value;
    });
  const shifting = (shift: (value: number, by: number) => number): HostFunction =>
    returning((L) => shift(argument(L, 1), argument(L, 2) & 31));
  return {
    tobit: returning((L) => argument(L, 1)),
    bnot: returning((L) => ~argument(L, 1)),
    band: folding((one, other) => one & other),
    bor: folding((one, other) => one | other),
    bxor: folding((one, other) => one ^ other),
    lshift: shifting((value, by) => value << by),
    rshift: shifting((value, by) => value >>> by),
    arshift: shifting((value, by) => value >> by),
    rol: shifting((value, by) => (value << by) | (value >>> (32 - by))),
    ror: shifting((value, by) => (value >>> by) | (value << (32 - by))),
    bswap: returning((L) => swapped(argument(L, 1))),
    tohex(L) {
      const value = argument(L, 1);
      const digits = api.lua_gettop(L) > 1 ? argument(L, 2) : 8;
      const text = (value >>> 0).toString(16).padStart(8, "0");
      const wanted = text.slice(8 - Math.min(8, Math.abs(digits)));
      lua.pushText(L, digits < 0 ? wanted.toUpperCase() : wanted);
      return 1;
    },
  };
}

function swapped(value: number): number {
  const outer = (value >>> 24) | (value << 24);
  return outer | ((value >>> 8) & 0xff00) | ((value << 8) & 0xff0000);
}
