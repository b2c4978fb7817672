/**
 * The `struct` library: packs values into strings and unpacks them.
 * @module
 */

import { ByteCollector } from "./byte-collector.ts";
import type { HostFunction } from "./host-functions.ts";
import type { LuaInstance } from "./instance.ts";
import { luaPrice } from "./prices.ts";
import { FormatError, StructFormat } from "./struct-format.ts";

const int64Mask = 2n ** 64n - 1n;

/** Returns the bits of a number after conversion to a 64-bit integer, as on x86-64. */
function bitsOf(value: number): bigint {
  if (value >= 2 ** 64) return 0n;
  if (Number.isNaN(value) || value < -(2 ** 63)) return 2n ** 63n;
  return BigInt(Math.trunc(value)) & int64Mask;
}

class Structs {
  private readonly lua: LuaInstance;
  private readonly out = new ByteCollector();

  constructor(lua: LuaInstance) {
    this.lua = lua;
  }

  pack(L: number, format: StructFormat): number {
    const { lua, out } = this;
    out.begin();
    for (let n = 2; format.next(out.at); ) {
      lua.charge(luaPrice.structItem);
      for (let left = format.padding; left > 0; left--) out.byte(0);
      const { option } = format;
      if (option === "x") out.byte(0);
      else if (option === "c" || option === "s") this.packString(L, n++, format);
      else if (option === "f" || option === "d") this.packDouble(L, n++, format);
      else this.packInteger(L, n++, format);
    }
    out.push(lua, L);
    return 1;
  }

  private packString(L: number, index: number, { option, size }: StructFormat): void {
    const { lua, out } = this;
    const at = lua.checkString(L, index);
    const length = size === 0 ? lua.length : size;
    if (lua.length < length) lua.raiseArgument(L, index + 1, "string too short");
    out.bytes(lua.bytes, at, at + length);
    if (option === "s") out.byte(0);
  }

  private packDouble(L: number, index: number, { size, isLittle }: StructFormat): void {
    const { out } = this;
    const value = this.lua.api.luaL_checknumber(L, index);
    out.need(size);
    const view = new DataView(out.buffer.buffer, out.buffer.byteOffset);
    if (Number.isNaN(value)) this.packNan(view, size, isLittle);
    else if (size === 4) view.setFloat32(out.at, value, isLittle);
    else view.setFloat64(out.at, value, isLittle);
    out.at += size;
  }

  /** The bit pattern of a NaN depends on the CPU, so a fixed pattern is used. */
  private packNan(view: DataView, size: number, isLittle: boolean): void {
    if (size === 4) view.setUint32(this.out.at, 0xffc00000, isLittle);
    else view.setBigUint64(this.out.at, 0xfff8n << 48n, isLittle);
  }

  private packInteger(L: number, index: number, { size, isLittle }: StructFormat): void {
    const { out } = this;
    let bits = bitsOf(this.lua.api.luaL_checknumber(L, index));
    out.need(size);
    for (let n = 0; n < size; n++) {
      out.buffer[out.at + (isLittle ? n : size - 1 - n)] = Number(bits & 255n);
      bits >>= 8n;
    }
    out.at += size;
  }

  unpack(L: number, format: StructFormat): number {
    const { lua } = this;
    const { api } = lua;
    const data = lua.checkString(L, 2);
    const { length } = lua;
    let at = api.lua_gettop(L) > 2 ? lua.checkInt(L, 3) - 1 : 0;
    if (at < 0) lua.raiseArgument(L, 3, "offset must be 1 or greater");
    let count = 0;
    while (format.next(at)) {
      lua.charge(luaPrice.structItem);
      at += format.padding;
      if (format.option === "c" && format.size === 0) {
        format.size = this.sizeBefore(L, count);
        count--;
      }
      if (format.size > length - at) lua.raiseArgument(L, 2, "data string too short");
      if (api.lua_checkstack(L, 2) === 0) lua.raise(L, "stack overflow (too many results)");
      if (format.option !== "x") count++;
      at += this.unpackValue(L, format, data + at, data + length);
    }
    api.lua_pushnumber(L, at + 1);
    return count + 1;
  }

  /** `c0` takes its size from the value before it. */
  private sizeBefore(L: number, count: number): number {
    const { lua } = this;
    if (count === 0 || lua.api.lua_isnumber(L, -1) === 0)
      lua.raise(L, "format 'c0' needs a previous size");
    const size = lua.api.lua_tonumber(L, -1);
    lua.pop(L);
    return size >= 0 ? Math.trunc(size) : Number.POSITIVE_INFINITY;
  }

  /** @returns the number of bytes read. */
  private unpackValue(L: number, format: StructFormat, at: number, end: number): number {
    const { api, bytes } = this.lua;
    const { option, size, isLittle } = format;
    if (option === "s") {
      const zero = bytes.indexOf(0, at);
      this.lua.chargeBytes(zero - at);
      if (zero < 0 || zero >= end) this.lua.raise(L, "unfinished string in data");
      api.lua_pushlstring(L, at, zero - at);
      return zero - at + 1;
    }
    if (option === "c") api.lua_pushlstring(L, at, size);
    else if (option === "d")
      api.lua_pushnumber(L, isLittle ? bytes.readDoubleLE(at) : bytes.readDoubleBE(at));
    else if (option === "f")
      api.lua_pushnumber(L, isLittle ? bytes.readFloatLE(at) : bytes.readFloatBE(at));
    else if (option !== "x") api.lua_pushnumber(L, this.integerAt(format, at));
    return size;
  }

  private integerAt({ option, size, isLittle }: StructFormat, at: number): number {
    const { bytes } = this.lua;
    let bits = 0n;
    for (let n = 0; n < size; n++)
      bits = (bits << 8n) | BigInt(bytes[at + (isLittle ? size - 1 - n : n)]);
    const isSigned = option === option.toLowerCase();
    const width = Math.min(size * 8, 64);
    return Number(isSigned ? BigInt.asIntN(width, bits) : BigInt.asUintN(64, bits));
  }

  size(L: number, format: StructFormat): number {
    const { api } = this.lua;
    let at = 0;
    while (format.next(at)) {
      const name = format.option === "s" ? "s" : "c0";
      if (format.size === 0) this.lua.raiseArgument(L, 1, `option '${name}' has no fixed size`);
      at += format.padding + format.size;
    }
    api.lua_pushnumber(L, at);
    return 1;
  }
}

export function structFunctions(lua: LuaInstance): Record<string, HostFunction> {
  const structs = new Structs(lua);
  const withFormat =
    (run: (L: number, format: StructFormat) => number): HostFunction =>
    (L) => {
      const at = lua.checkString(L, 1);
      lua.charge(lua.length * luaPrice.structItem);
      try {
        return run(L, new StructFormat(lua.textAt(at, lua.length)));
      } catch (error) {
        if (!(error instanceof FormatError)) throw error;
        if (error.argument === 0) return lua.raise(L, error.message);
        return lua.raiseArgument(L, error.argument, error.message);
      }
    };
  return {
    pack: withFormat((L, format) => structs.pack(L, format)),
    unpack: withFormat((L, format) => structs.unpack(L, format)),
    size: withFormat((L, format) => structs.size(L, format)),
  };
}
