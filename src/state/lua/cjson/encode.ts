/**
 * `cjson.encode`, as the manual of lua-cjson 2.1.0 describes it, with the error texts of Redis.
 *
 * A table is an array if its metatable says so, or if it has keys and all are positive integers.
 * Holes become null. Any other table is an object, in the order of `next`. No metamethod is called.
 *
 * Hazard: every call of `lua.api` consumes fuel, like the explicit charges. Adding or removing one
 * changes the price of a script, even if it looks redundant, and so needs a new feature level.
 * @module
 */
import { luaType } from "../api.ts";
import { ByteCollector } from "../byte-collector.ts";
import type { HostFunction } from "../host-functions.ts";
import type { LuaInstance } from "../instance.ts";
import { luaPrice } from "../prices.ts";
import { arrayMark, depthMax, digitsMax, type JsonOptions } from "./options.ts";

/** Stack indices. While `lua_next` visits a table, its key lies below the value. */
const top = -1;
const key = -2;
/** The stack slots that a table needs while it is open. */
const tableSlots = 3;
/** Stands for the length of a table that is not an array. */
const asObject = -1;

const quote = 0x22;
const comma = 0x2c;
const colon = 0x3a;

/** The escape of each byte, or "" if it needs none. RFC 8259, section 7, plus `/` and DEL. */
const escapes = Array.from({ length: 256 }, (_, byte) => {
  if (byte === 0x2f) return "\\/";
  if (byte === 0x7f) return "\\u007f";
  const escaped = JSON.stringify(String.fromCharCode(byte)).slice(1, -1);
  return escaped.length > 1 ? escaped : "";
});
const escapeLengths = Uint8Array.from(escapes, ({ length }) => length);
const escapeBytesMax = 6;
/** Space is reserved for this many bytes of a string at a time. */
const pieceBytes = 4096;

/** Appends `source[start, end)` with escapes. */
function putEscaped(out: ByteCollector, source: Buffer, start: number, end: number): void {
  out.need((end - start) * escapeBytesMax);
  const { buffer } = out;
  let { at } = out;
  for (let from = start; from < end; from++) {
    const byte = source[from];
    const length = escapeLengths[byte];
    if (length === 0) buffer[at++] = byte;
    else for (let n = 0; n < length; n++) buffer[at++] = escapes[byte].charCodeAt(n);
  }
  out.at = at;
}

/** One call of `cjson.encode`. Its methods leave the stack as they found it. */
class Encoding {
  private readonly lua: LuaInstance;
  private readonly L: number;
  private readonly options: JsonOptions;
  private readonly out: ByteCollector;
  private openTables = 0;

  constructor(lua: LuaInstance, L: number, options: JsonOptions, out: ByteCollector) {
    this.lua = lua;
    this.L = L;
    this.options = options;
    this.out = out;
  }

  /** Writes the value at the top of the stack. */
  putValue(): void {
    const { lua, L, out } = this;
    const type = lua.api.lua_type(L, top);
    if (type === luaType.table) this.putTable();
    else if (type === luaType.string) this.putString(top);
    else if (type === luaType.number) out.text(this.numberAt(top));
    else if (type === luaType.boolean) out.text(lua.api.lua_toboolean(L, top) ? "true" : "false");
    else if (type === luaType.nil || this.isNull()) out.text("null");
    else this.refuse(top, "type not supported");
  }

  /** True for `cjson.null`. */
  private isNull(): boolean {
    const { lua, L } = this;
    return lua.isType(L, top, "lightUserdata") && lua.api.lua_touserdata(L, top) === 0;
  }

  private putString(index: number): void {
    const { lua, out } = this;
    const start = lua.stringAt(this.L, index);
    const end = start + lua.length;
    lua.charge(lua.length >> 2);
    out.byte(quote);
    for (let at = start; at < end; at += pieceBytes)
      putEscaped(out, lua.bytes, at, Math.min(at + pieceBytes, end));
    out.byte(quote);
  }

  /** With fewer digits than Lua's own, a number is rounded first, and then printed as by Lua. */
  private numberAt(index: number): string {
    const { lua, L } = this;
    const { digits, encodesInvalid } = this.options;
    const value = lua.api.lua_tonumber(L, index);
    const isExact = Number.isInteger(value) && Math.abs(value) < 10 ** digits;
    if (isExact && !Object.is(value, -0)) return String(value);
    if (Number.isFinite(value) || encodesInvalid === true) {
      // The sign of a NaN depends on the CPU.
      if (Number.isNaN(value)) return "nan";
      return lua.numberText(L, digits < digitsMax ? Number(value.toPrecision(digits)) : value);
    }
    return encodesInvalid === null ? "null" : this.refuse(index, "must not be NaN or Inf");
  }

  private putTable(): void {
    const { lua, L } = this;
    const isTooDeep = ++this.openTables > Math.min(this.options.encodeDepth, depthMax);
    if (isTooDeep || lua.api.lua_checkstack(L, tableSlots) === 0)
      lua.raise(L, `Cannot serialise, excessive nesting (${this.openTables})`);
    lua.enter();
    const length = this.isMarked() ? lua.api.lua_objlen(L, top) : this.lengthByKeys();
    if (length === asObject) this.putMembers();
    else this.putElements(length);
    lua.leave();
    this.openTables--;
  }

  private isMarked(): boolean {
    const { lua, L } = this;
    if (lua.api.lua_getmetatable(L, top) === 0) return false;
    lua.pushRaw(L, top, arrayMark);
    const isMarked = lua.api.lua_toboolean(L, top) !== 0;
    lua.pop(L, 2);
    return isMarked;
  }

  /** The greatest key of a table that qualifies as an array, or else `asObject`. */
  private lengthByKeys(): number {
    const { lua, L } = this;
    const { sparseRatio, sparseSafe, convertsSparse } = this.options;
    let length = 0;
    let count = 0;
    for (lua.api.lua_pushnil(L); lua.api.lua_next(L, -2) !== 0; count++) {
      lua.charge(luaPrice.codedValue);
      const index = lua.isType(L, key, "number") ? lua.api.lua_tonumber(L, key) : 0;
      const isIndex = Number.isInteger(index) && index > 0;
      lua.pop(L, isIndex ? 1 : 2);
      if (!isIndex) return asObject;
      length = Math.max(length, index);
    }
    if (count === 0) return asObject;
    if (sparseRatio === 0 || length <= Math.max(sparseSafe, count * sparseRatio)) return length;
    return convertsSparse ? asObject : this.refuse(top, "excessively sparse array");
  }

  private putElements(length: number): void {
    const { lua, L, out } = this;
    out.text("[");
    for (let index = 1; index <= length; index++) {
      if (index > 1) out.byte(comma);
      lua.charge(luaPrice.codedValue);
      lua.api.lua_rawgeti(L, top, index);
      this.putValue();
      lua.pop(L);
    }
    out.text("]");
  }

  private putMembers(): void {
    const { lua, L, out } = this;
    out.text("{");
    lua.api.lua_pushnil(L);
    for (let count = 0; lua.api.lua_next(L, -2) !== 0; count++) {
      if (count > 0) out.byte(comma);
      this.putKey();
      out.byte(colon);
      this.putValue();
      lua.pop(L);
    }
    out.text("}");
  }

  private putKey(): void {
    const { lua, L, out } = this;
    if (lua.isType(L, key, "string")) this.putString(key);
    else if (lua.isType(L, key, "number")) {
      out.byte(quote);
      out.text(this.numberAt(key));
      out.byte(quote);
    } else this.refuse(key, "table key must be a number or string");
  }

  private refuse(index: number, reason: string): never {
    const { lua, L } = this;
    const type = lua.constantAt(lua.api.lua_typename(L, lua.api.lua_type(L, index)));
    return lua.raise(L, `Cannot serialise ${type}: ${reason}`);
  }
}

/** @param options - Returns the settings of the current run. */
export function encodeFunction(lua: LuaInstance, options: () => JsonOptions): HostFunction {
  const out = new ByteCollector(lua);
  return (L) => {
    if (lua.api.lua_gettop(L) !== 1) lua.raiseArgument(L, 1, "expected 1 argument");
    out.begin();
    new Encoding(lua, L, options(), out).putValue();
    out.push(lua, L);
    return 1;
  };
}
