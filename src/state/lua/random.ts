/**
 * Redis's `math.random` and `math.randomseed`: the POSIX generator `lrand48`
 * (https://pubs.opengroup.org/onlinepubs/9699919799/functions/drand48.html). Each run gets its
 * first seed from the log entry, so every replica draws the same numbers.
 * @module
 */
import type { HostFunction } from "./host-functions.ts";
import type { LuaInstance } from "./instance.ts";

const factor = 0x5deece66dn;
const summand = 0xbn;
const stateMask = (1n << 48n) - 1n;
const lowerBits = 0x330en;
const drawMax = 2147483647;

export class ScriptRandom {
  /** The upper 32 bits of the next state, before the first number is generated. */
  private first = 0;
  private state: bigint | null = null;

  /** @param value - A 32-bit seed. */
  seed(value: number): void {
    this.first = value;
    this.state = null;
  }

  /** Returns a number in [0, 1). */
  next(): number {
    const state = this.state ?? (BigInt(this.first >>> 0) << 16n) | lowerBits;
    this.state = (state * factor + summand) & stateMask;
    return (Number(this.state >> 17n) % drawMax) / drawMax;
  }
}

export function randomFunctions(
  lua: LuaInstance,
  random: ScriptRandom,
): Record<string, HostFunction> {
  const { api } = lua;
  return {
    random(L) {
      const draw = random.next();
      const count = api.lua_gettop(L);
      if (count === 0) {
        api.lua_pushnumber(L, draw);
        return 1;
      }
      if (count > 2) lua.raise(L, "wrong number of arguments");
      const from = count === 1 ? 1 : lua.checkInt(L, 1);
      const to = lua.checkInt(L, count);
      if (from > to) lua.raiseArgument(L, count, "interval is empty");
      api.lua_pushnumber(L, Math.floor(draw * (to - from + 1)) + from);
      return 1;
    },
    randomseed(L) {
      random.seed(lua.checkInt(L, 1));
      return 0;
    },
  };
}
