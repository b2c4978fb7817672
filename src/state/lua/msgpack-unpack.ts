/**
 * `cmsgpack.unpack`, `unpack_one` and `unpack_limit`.
 * @module
 */

import { luaType } from "./api.ts";
import type { HostFunction } from "./host-functions.ts";
import type { LuaInstance } from "./instance.ts";
import { luaPrice } from "./prices.ts";

/** Redis does not limit the depth, but V8's stack does. */
const nestingMax = 1000;
const missing = "Missing bytes in input.";
const malformed = "Bad data format in input.";

/** The codes for numbers, with the size of each value in bytes. */
const numbers: Readonly<Record<number, readonly [number, (bytes: Buffer, at: number) => number]>> =
  {
    202: [4, (bytes, at) => bytes.readFloatBE(at)],
    203: [8, (bytes, at) => bytes.readDoubleBE(at)],
    204: [1, (bytes, at) => bytes.readUInt8(at)],
    205: [2, (bytes, at) => bytes.readUInt16BE(at)],
    206: [4, (bytes, at) => bytes.readUInt32BE(at)],
    207: [8, (bytes, at) => Number(bytes.readBigUInt64BE(at))],
    208: [1, (bytes, at) => bytes.readInt8(at)],
    209: [2, (bytes, at) => bytes.readInt16BE(at)],
    210: [4, (bytes, at) => bytes.readInt32BE(at)],
    211: [8, (bytes, at) => Number(bytes.readBigInt64BE(at))],
  };

type Kind = "string" | "array" | "map";
/** The codes for length-prefixed types, with the size of the length in bytes. */
const lengths: Readonly<Record<number, readonly [Kind, 1 | 2 | 4]>> = {
  217: ["string", 1],
  218: ["string", 2],
  219: ["string", 4],
  220: ["array", 2],
  221: ["array", 4],
  222: ["map", 2],
  223: ["map", 4],
};

class Unpacker {
  /** The offsets of the next byte and of the end of the data in Lua's memory. */
  at = 0;
  end = 0;
  private readonly lua: LuaInstance;

  constructor(lua: LuaInstance) {
    this.lua = lua;
  }

  /** Starts at the beginning of the first argument. @returns its length. */
  open(L: number): number {
    this.at = this.lua.checkString(L, 1);
    this.end = this.at + this.lua.length;
    return this.lua.length;
  }

  /** Pushes values until the data ends or there are `countMax` of them. @returns their number. */
  values(L: number, countMax: number): number {
    let count = 0;
    for (; count < countMax && this.at < this.end; count++) this.value(L, 0);
    return count;
  }

  private take(L: number, bytes: number): number {
    if (this.end - this.at < bytes) this.lua.raise(L, missing);
    this.at += bytes;
    return this.at - bytes;
  }

  /** Pushes the next value. */
  private value(L: number, depth: number): void {
    const { lua } = this;
    const { api, bytes } = lua;
    lua.charge(luaPrice.codedValue);
    if (depth > nestingMax || api.lua_checkstack(L, 4) === 0) lua.raise(L, malformed);
    const code = bytes[this.take(L, 1)];
    const number = numbers[code];
    const long = lengths[code];
    if (code < 0x80) api.lua_pushnumber(L, code);
    else if (code >= 0xe0) api.lua_pushnumber(L, code - 256);
    else if (code < 0x90) this.sized(L, "map", code & 15, depth);
    else if (code < 0xa0) this.sized(L, "array", code & 15, depth);
    else if (code < 0xc0) this.sized(L, "string", code & 31, depth);
    else if (code === 0xc0) api.lua_pushnil(L);
    else if (code === 0xc2 || code === 0xc3) api.lua_pushboolean(L, code & 1);
    else if (number !== undefined) api.lua_pushnumber(L, number[1](bytes, this.take(L, number[0])));
    else if (long !== undefined) {
      const [kind, width] = long;
      this.sized(L, kind, bytes.readUIntBE(this.take(L, width), width), depth);
    } else lua.raise(L, malformed);
  }

  private sized(L: number, kind: Kind, length: number, depth: number): void {
    const { api } = this.lua;
    if (kind === "string") {
      api.lua_pushlstring(L, this.take(L, length), length);
      return;
    }
    this.lua.enter();
    api.lua_createtable(L, 0, 0);
    for (let n = 1; n <= length; n++) {
      this.value(L, depth + 1);
      if (kind === "array") api.lua_rawseti(L, -2, n);
      else {
        this.value(L, depth + 1);
        api.lua_rawset(L, -3);
      }
    }
    this.lua.leave();
  }
}

/**
 * `unpack(s)` returns all values of a string. `unpack_limit(s, limit [, offset])` returns at most
 * `limit` values from a zero-based offset, and before them the offset at which to continue, or -1
 * at the end of the string. `unpack_one(s [, offset])` has a limit of 1. The calls into Lua consume
 * fuel, so their sequence is part of the price.
 */
export function unpackFunctions(
  lua: LuaInstance,
): Record<"unpack" | "unpack_one" | "unpack_limit", HostFunction> {
  const { api } = lua;
  const unpacker = new Unpacker(lua);

  const offsetAt = (L: number, index: number): number =>
    api.lua_type(L, index) > luaType.nil ? lua.checkInt(L, index) : 0;

  const unpack: HostFunction = (L) => {
    unpacker.open(L);
    return unpacker.values(L, Number.POSITIVE_INFINITY);
  };

  const unpackPart = (L: number, limit: number, offset: number): number => {
    api.lua_settop(L, 1);
    if (limit === 0 && offset === 0) return unpack(L);
    const length = unpacker.open(L);
    // Redis's message has the length of the string in the place of the limit.
    if (Math.min(limit, offset) < 0)
      lua.raise(L, `Invalid request to unpack with offset of ${offset} and limit of ${length}.`);
    if (offset > length)
      lua.raise(L, `Start offset ${offset} greater than input length ${length}.`);
    unpacker.at += offset;
    const count = unpacker.values(L, limit);
    const unread = unpacker.end - unpacker.at;
    api.lua_pushnumber(L, unread === 0 ? -1 : length - unread);
    api.lua_insert(L, 2);
    return 1 + count;
  };

  return {
    unpack,
    unpack_one: (L) => unpackPart(L, 1, offsetAt(L, 2)),
    unpack_limit: (L) => unpackPart(L, lua.checkInt(L, 2), offsetAt(L, 3)),
  };
}
