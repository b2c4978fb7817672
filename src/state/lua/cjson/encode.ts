/**
 * `cjson.encode`.
 * @module
 */

import { luaType } from "../api.ts";
import { ByteCollector } from "../byte-collector.ts";
import type { HostFunction } from "../host-functions.ts";
import type { LuaInstance } from "../instance.ts";
import { luaPrice } from "../prices.ts";
import { arrayMark, depthMax, digitsMax, type JsonOptions } from "./options.ts";

const quote = 34;
/** The longest escape sequence for one byte is "\u001f". */
const escapedBytesMax = 6;
/** Long strings are encoded in chunks. */
const partBytes = 4096;

/** The escape sequence for each byte, or null for bytes that are written unchanged. */
const escapes: readonly (string | null)[] = Array.from({ length: 256 }, (_, byte) => {
  const short: Record<number, string> = {
    8: "\\b",
    9: "\\t",
    10: "\\n",
    12: "\\f",
    13: "\\r",
    34: '\\"',
    47: "\\/",
    92: "\\\\",
  };
  if (short[byte] !== undefined) return short[byte];
  return byte < 32 || byte === 127 ? `\\u${byte.toString(16).padStart(4, "0")}` : null;
});

class JsonEncoder {
  readonly out = new ByteCollector();
  private readonly lua: LuaInstance;
  private readonly options: () => JsonOptions;

  constructor(lua: LuaInstance, options: () => JsonOptions) {
    this.lua = lua;
    this.options = options;
  }

  private refuse(L: number, index: number, reason: string): never {
    const { api } = this.lua;
    const type = this.lua.constantAt(api.lua_typename(L, api.lua_type(L, index)));
    return this.lua.raise(L, `Cannot serialise ${type}: ${reason}`);
  }

  /** Encodes the value on top of the stack, and leaves it there. */
  value(L: number, depth: number): void {
    const { api } = this.lua;
    switch (api.lua_type(L, -1)) {
      case luaType.string:
        this.string(L, -1);
        break;
      case luaType.number:
        this.number(L, -1);
        break;
      case luaType.boolean:
        this.out.text(api.lua_toboolean(L, -1) === 0 ? "false" : "true");
        break;
      case luaType.nil:
        this.out.text("null");
        break;
      case luaType.table:
        this.table(L, depth + 1);
        break;
      default:
        // A null pointer is `cjson.null`.
        if (this.lua.isType(L, -1, "lightUserdata") && api.lua_touserdata(L, -1) === 0)
          this.out.text("null");
        else this.refuse(L, -1, "type not supported");
    }
  }

  private string(L: number, index: number): void {
    const { lua, out } = this;
    const from = lua.stringAt(L, index);
    const to = from + lua.length;
    // The bytes are escaped one by one, which costs far more than a copy.
    lua.charge(lua.length >> 2);
    out.byte(quote);
    for (let part = from; part < to; part += partBytes)
      this.part(part, Math.min(part + partBytes, to));
    out.byte(quote);
  }

  private part(from: number, to: number): void {
    const { out } = this;
    out.need((to - from) * escapedBytesMax);
    const { buffer } = out;
    const { bytes } = this.lua;
    let { at } = out;
    for (let n = from; n < to; n++) {
      const byte = bytes[n];
      const escaped = escapes[byte];
      if (escaped === null) buffer[at++] = byte;
      else for (let k = 0; k < escaped.length; k++) buffer[at++] = escaped.charCodeAt(k);
    }
    out.at = at;
  }

  private number(L: number, index: number): void {
    const { lua, out } = this;
    const value = lua.api.lua_tonumber(L, index);
    const { encodesInvalid, digits } = this.options();
    if (!Number.isFinite(value) && encodesInvalid !== true) {
      if (encodesInvalid === false) this.refuse(L, index, "must not be NaN or Inf");
      out.text("null");
    } else if (Number.isNaN(value)) out.text("nan");
    else if (Number.isInteger(value) && Math.abs(value) < 10 ** digits && !Object.is(value, -0))
      out.text(String(value));
    else out.text(this.rounded(L, value, digits));
  }

  private rounded(L: number, value: number, digits: number): string {
    return this.lua.numberText(L, digits < digitsMax ? Number(value.toPrecision(digits)) : value);
  }

  private table(L: number, depth: number): void {
    const { lua } = this;
    if (
      depth > Math.min(this.options().encodeDepth, depthMax) ||
      lua.api.lua_checkstack(L, 3) === 0
    )
      lua.raise(L, `Cannot serialise, excessive nesting (${depth})`);
    lua.enter();
    const isMarked = this.isMarked(L);
    const length = isMarked ? lua.api.lua_objlen(L, -1) : this.arrayLength(L);
    if (length > 0 || isMarked) this.array(L, length, depth);
    else this.object(L, depth);
    lua.leave();
  }

  private isMarked(L: number): boolean {
    const { lua } = this;
    if (lua.api.lua_getmetatable(L, -1) === 0) return false;
    lua.pushRaw(L, -1, arrayMark);
    const isMarked = lua.api.lua_toboolean(L, -1) !== 0;
    lua.pop(L, 2);
    return isMarked;
  }

  /**
   * Returns the highest index if all keys are positive integers, -1 if there are other keys, or 0
   * if the table is empty.
   */
  private arrayLength(L: number): number {
    const { lua } = this;
    const { api } = lua;
    let length = 0;
    let items = 0;
    api.lua_pushnil(L);
    while (api.lua_next(L, -2) !== 0) {
      lua.charge(luaPrice.codedValue);
      const key = lua.isType(L, -2, "number") ? api.lua_tonumber(L, -2) : 0;
      if (!(key > 0 && Number.isInteger(key))) {
        lua.pop(L, 2);
        return -1;
      }
      length = Math.max(length, key);
      items++;
      lua.pop(L);
    }
    const { sparseRatio, sparseSafe, convertsSparse } = this.options();
    if (sparseRatio === 0 || length <= items * sparseRatio || length <= sparseSafe) return length;
    return convertsSparse ? -1 : this.refuse(L, -1, "excessively sparse array");
  }

  private array(L: number, length: number, depth: number): void {
    const { lua, out } = this;
    out.text("[");
    for (let n = 1; n <= length; n++) {
      if (n > 1) out.text(",");
      lua.charge(luaPrice.codedValue);
      lua.api.lua_rawgeti(L, -1, n);
      this.value(L, depth);
      lua.pop(L);
    }
    out.text("]");
  }

  private object(L: number, depth: number): void {
    const { lua, out } = this;
    let comma = "";
    out.text("{");
    lua.api.lua_pushnil(L);
    while (lua.api.lua_next(L, -2) !== 0) {
      out.text(comma);
      comma = ",";
      if (lua.isType(L, -2, "string")) this.string(L, -2);
      else if (lua.isType(L, -2, "number")) {
        out.text('"');
        this.number(L, -2);
        out.text('"');
      } else this.refuse(L, -2, "table key must be a number or string");
      out.text(":");
      this.value(L, depth);
      lua.pop(L);
    }
    out.text("}");
  }
}

export function encodeFunction(lua: LuaInstance, options: () => JsonOptions): HostFunction {
  const encoder = new JsonEncoder(lua, options);
  return (L) => {
    if (lua.api.lua_gettop(L) !== 1) lua.raiseArgument(L, 1, "expected 1 argument");
    encoder.out.begin();
    encoder.value(L, 0);
    encoder.out.push(lua, L);
    return 1;
  };
}
