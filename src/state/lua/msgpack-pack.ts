/**
 * `cmsgpack.pack`, as in lua-cmsgpack 0.4.0. https://github.com/msgpack/msgpack/blob/master/spec.md
 * @module
 */

import { luaType } from "./api.ts";
import { ByteCollector } from "./byte-collector.ts";
import type { HostFunction } from "./host-functions.ts";
import type { LuaInstance } from "./instance.ts";
import { luaPrice } from "./prices.ts";

/** Tables nested deeper than this are encoded as nil. */
const nestingMax = 16;
/** The format has no type for functions, and its numbers take at most 9 bytes. */
const numberBytesMax = 9;

/** The format codes for a type whose values have a length. */
interface Codes {
  /** This code embeds the length if it is below `shortMax`. */
  readonly short: number;
  readonly shortMax: number;
  /** The codes for 8-, 16- and 32-bit lengths. */
  readonly long: readonly [number | null, number, number];
}

const strings: Codes = { short: 0xa0, shortMax: 32, long: [0xd9, 0xda, 0xdb] };
const arrays: Codes = { short: 0x90, shortMax: 16, long: [null, 0xdc, 0xdd] };
const maps: Codes = { short: 0x80, shortMax: 16, long: [null, 0xde, 0xdf] };

class Packer {
  readonly out: ByteCollector;
  private readonly lua: LuaInstance;

  constructor(lua: LuaInstance) {
    this.lua = lua;
    this.out = new ByteCollector(lua);
  }

  /** Packs the value at a stack index. */
  value(L: number, index: number, depth: number): void {
    const { lua, out } = this;
    const { api } = lua;
    const type = api.lua_type(L, index);
    lua.charge(luaPrice.codedValue);
    if (type === luaType.string) {
      const at = lua.stringAt(L, index);
      const { length } = lua;
      this.length(length, strings);
      out.bytes(lua.bytes, at, at + length);
    } else if (type === luaType.number) this.number(api.lua_tonumber(L, index));
    else if (type === luaType.boolean) out.byte(api.lua_toboolean(L, index) === 0 ? 0xc2 : 0xc3);
    else if (type === luaType.table && depth < nestingMax) this.table(L, index, depth);
    else out.byte(0xc0);
  }

  private length(length: number, { short, shortMax, long }: Codes): void {
    const { out } = this;
    if (length < shortMax) out.byte(short | length);
    else if (length < 256 && long[0] !== null) this.integer(long[0], length, 1);
    else if (length < 65536) this.integer(long[1], length, 2);
    else this.integer(long[2], length, 4);
  }

  private integer(code: number, value: number, bytes: 1 | 2 | 4): void {
    const { out } = this;
    out.byte(code);
    out.need(bytes);
    out.at = out.buffer.writeUIntBE(value, out.at, bytes);
  }

  private number(value: number): void {
    const { out } = this;
    out.need(numberBytesMax);
    if (Number.isInteger(value) && Math.abs(value) < 2 ** 63) {
      if (value >= 0) this.positive(value);
      else this.negative(value);
    } else if (Number.isNaN(value)) {
      // Its bit pattern depends on the CPU, so a fixed pattern is used.
      out.byte(0xcb);
      out.at = out.buffer.writeBigUInt64BE(0xfff8n << 48n, out.at);
    } else if (Math.fround(value) === value) {
      out.byte(0xca);
      out.at = out.buffer.writeFloatBE(value, out.at);
    } else {
      out.byte(0xcb);
      out.at = out.buffer.writeDoubleBE(value, out.at);
    }
  }

  private positive(value: number): void {
    const { out } = this;
    if (value < 128) out.byte(value);
    else if (value < 256) this.integer(0xcc, value, 1);
    else if (value < 65536) this.integer(0xcd, value, 2);
    else if (value < 2 ** 32) this.integer(0xce, value, 4);
    else {
      out.byte(0xcf);
      out.at = out.buffer.writeBigUInt64BE(BigInt(value), out.at);
    }
  }

  private negative(value: number): void {
    const { out } = this;
    if (value >= -32) out.byte(value & 255);
    else if (value >= -128) this.integer(0xd0, value & 255, 1);
    else if (value >= -32768) this.integer(0xd1, value & 65535, 2);
    else if (value >= -(2 ** 31)) this.integer(0xd2, value >>> 0, 4);
    else {
      out.byte(0xd3);
      out.at = out.buffer.writeBigInt64BE(BigInt(value), out.at);
    }
  }

  private table(L: number, index: number, depth: number): void {
    const { lua } = this;
    const { api } = lua;
    if (api.lua_checkstack(L, 4) === 0) lua.raise(L, "stack overflow (in function pack)");
    api.lua_pushvalue(L, index);
    const { count, isArray } = this.shape(L);
    this.length(count, isArray ? arrays : maps);
    if (isArray)
      for (let n = 1; n <= count; n++) {
        api.lua_rawgeti(L, -1, n);
        this.value(L, -1, depth + 1);
        lua.pop(L);
      }
    else {
      api.lua_pushnil(L);
      while (api.lua_next(L, -2) !== 0) {
        this.value(L, -2, depth + 1);
        this.value(L, -1, depth + 1);
        lua.pop(L);
      }
    }
    lua.pop(L);
  }

  /**
   * Counts the pairs of the table on top of the stack, and charges for each of them. The table is
   * an array if its keys are 1 to n. Any other n distinct positive integers have a greater sum.
   */
  private shape(L: number): { count: number; isArray: boolean } {
    const { lua } = this;
    const { api } = lua;
    let count = 0;
    let keySum = 0;
    for (api.lua_pushnil(L); api.lua_next(L, -2) !== 0; lua.pop(L)) {
      lua.charge(luaPrice.codedValue);
      const key = lua.isType(L, -2, "number") ? api.lua_tonumber(L, -2) : 0;
      keySum += Number.isInteger(key) && key > 0 ? key : Number.POSITIVE_INFINITY;
      count++;
    }
    return { count, isArray: keySum === (count * (count + 1)) / 2 };
  }
}

export function packFunction(lua: LuaInstance): HostFunction {
  const packer = new Packer(lua);
  return (L) => {
    const count = lua.api.lua_gettop(L);
    if (count === 0) lua.raiseArgument(L, 0, "MessagePack pack needs input.");
    packer.out.begin();
    for (let n = 1; n <= count; n++) packer.value(L, n, 0);
    packer.out.push(lua, L);
    return 1;
  };
}
