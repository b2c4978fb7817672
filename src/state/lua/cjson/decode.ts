/**
 * `cjson.decode`. Reads the text in Lua's memory, and passes its strings to Lua from there.
 * @module
 */

import { registryIndex } from "../api.ts";
import { ByteCollector } from "../byte-collector.ts";
import type { HostFunction } from "../host-functions.ts";
import type { LuaInstance } from "../instance.ts";
import { luaPrice } from "../prices.ts";
import { arrayMetatable, depthMax, type JsonOptions } from "./options.ts";
import { describeToken, numberPattern } from "./tokens.ts";

const char = {
  quote: 34,
  comma: 44,
  minus: 45,
  zero: 48,
  nine: 57,
  colon: 58,
  openArray: 91,
  escape: 92,
  closeArray: 93,
  openObject: 123,
  closeObject: 125,
};
const numberBytesMax = 400;
/** Integers with fewer digits than this are represented exactly. */
const shortDigits = 15;
const escapes: Readonly<Record<string, string>> = { b: "\b", f: "\f", n: "\n", r: "\r", t: "\t" };
const escapePattern = /\\(?:ud[89ab][\da-f]{2}\\u[\da-f]{4}|u[\da-f]{4}|.)/iy;

class JsonDecoder {
  private readonly lua: LuaInstance;
  private readonly options: () => JsonOptions;
  /** The decoded contents of a string that contains escapes. */
  private readonly out = new ByteCollector();
  private start = 0;
  private at = 0;
  private end = 0;

  constructor(lua: LuaInstance, options: () => JsonOptions) {
    this.lua = lua;
    this.options = options;
  }

  /** Parses the JSON text `bytes[start, end)` and pushes its value. */
  decode(L: number, start: number, end: number): void {
    this.start = this.at = start;
    this.end = end;
    this.value(L, 0);
    if (this.next() !== -1) this.refuse(L, "the end");
  }

  /** Skips spaces. @returns the next byte, or -1 at the end. */
  private next(): number {
    const { bytes } = this.lua;
    for (; this.at < this.end; this.at++) {
      const byte = bytes[this.at];
      if (byte !== 32 && byte !== 10 && byte !== 13 && byte !== 9) return byte;
    }
    return -1;
  }

  private refuse(L: number, wanted: string): never {
    const { lua, start, end } = this;
    const { name, at } = describeToken(lua.textAt(start, end - start), this.at - start);
    return lua.raise(L, `Expected ${wanted} but found ${name} at character ${at + 1}`);
  }

  private value(L: number, depth: number): void {
    const byte = this.next();
    if (byte === char.quote) this.string(L);
    else if (byte === char.openObject || byte === char.openArray) {
      this.descend(L, depth + 1);
      if (byte === char.openObject) this.object(L, depth + 1);
      else this.array(L, depth + 1);
      this.lua.leave();
    } else this.scalar(L, byte);
  }

  private descend(L: number, depth: number): void {
    const { lua } = this;
    this.at++;
    const max = Math.min(this.options().decodeDepth, depthMax);
    if (depth > max || lua.api.lua_checkstack(L, 3) === 0) {
      const place = this.at - this.start;
      lua.raise(L, `Found too many nested data structures (${depth}) at character ${place}`);
    }
    lua.enter();
    lua.api.lua_createtable(L, 0, 0);
  }

  private object(L: number, depth: number): void {
    if (this.next() === char.closeObject) {
      this.at++;
      return;
    }
    for (;;) {
      if (this.next() !== char.quote) this.refuse(L, "object key string");
      this.string(L);
      if (this.next() !== char.colon) this.refuse(L, "colon");
      this.at++;
      this.value(L, depth);
      this.lua.api.lua_rawset(L, -3);
      const byte = this.next();
      if (byte !== char.comma && byte !== char.closeObject) this.refuse(L, "comma or object end");
      this.at++;
      if (byte === char.closeObject) return;
    }
  }

  private array(L: number, depth: number): void {
    if (this.options().marksArrays) {
      this.lua.api.lua_getfield(L, registryIndex, this.lua.name(arrayMetatable));
      this.lua.api.lua_setmetatable(L, -2);
    }
    if (this.next() === char.closeArray) {
      this.at++;
      return;
    }
    for (let n = 1; ; n++) {
      this.value(L, depth);
      this.lua.api.lua_rawseti(L, -2, n);
      const byte = this.next();
      if (byte !== char.comma && byte !== char.closeArray) this.refuse(L, "comma or array end");
      this.at++;
      if (byte === char.closeArray) return;
    }
  }

  private string(L: number): void {
    const { lua, end } = this;
    const { bytes } = lua;
    const from = this.at + 1;
    for (let at = from; at < end; at++) {
      const byte = bytes[at];
      if (byte === char.quote) {
        lua.api.lua_pushlstring(L, from, at - from);
        this.at = at + 1;
        return;
      }
      if (byte === char.escape) {
        this.escapedString(L, from);
        return;
      }
    }
    this.refuse(L, "value");
  }

  private escapedString(L: number, from: number): void {
    const { lua, end } = this;
    const { bytes } = lua;
    let at = from;
    while (at < end && bytes[at] !== char.quote) at += bytes[at] === char.escape ? 2 : 1;
    const quoted = lua.textAt(from - 1, Math.min(at + 1, end) - from + 1);
    lua.charge(quoted.length);
    if (at >= end || describeToken(quoted, 0).name !== "T_STRING") this.refuse(L, "value");
    this.unescape(quoted);
    this.out.push(lua, L);
    this.at = at + 1;
  }

  /** Collects the bytes of a valid string. It may contain millions of escapes. */
  private unescape(quoted: string): void {
    const { lua, out } = this;
    const last = quoted.length - 1;
    out.begin();
    for (let from = 1; from < last; ) {
      const found = quoted.indexOf("\\", from);
      const to = found < 0 ? last : found;
      if (to > from) out.text(quoted.slice(from, to));
      if (to === last) return;
      lua.charge(luaPrice.jsonEscape);
      escapePattern.lastIndex = to;
      const [sequence] = escapePattern.exec(quoted) as RegExpExecArray;
      out.text(unescaped(sequence));
      from = to + sequence.length;
    }
  }

  /** Parses a number, `true`, `false` or `null`. */
  private scalar(L: number, first: number): void {
    const { lua } = this;
    if (first >= char.zero && first <= char.nine && this.shortInteger(L)) return;
    const text = lua.textAt(this.at, Math.min(numberBytesMax, this.end - this.at));
    const word = /^(?:true|false|null)/.exec(text)?.[0];
    const number = word === undefined ? numberPattern.exec(text)?.[0] : undefined;
    const isInvalid = number !== undefined && /^[+-]?(?:[in]|0x)/i.test(number);
    if ((word ?? number) === undefined) this.refuse(L, "value");
    if (isInvalid && !this.options().decodesInvalid) {
      const place = this.at - this.start + 1;
      lua.raise(L, `Expected value but found invalid number at character ${place}`);
    }
    this.at += ((word ?? number) as string).length;
    if (word === "null") lua.api.lua_pushlightuserdata(L, 0);
    else if (word !== undefined) lua.api.lua_pushboolean(L, word === "true" ? 1 : 0);
    else lua.api.lua_pushnumber(L, this.parse(L, number as string));
  }

  private parse(L: number, text: string): number {
    const value = Number(text);
    if (!Number.isNaN(value)) return value;
    // Lua also accepts signed hexadecimal numbers, and infinity in upper or lower case.
    const { lua } = this;
    lua.pushText(L, text);
    const parsed = lua.api.lua_tonumber(L, -1);
    lua.pop(L);
    return parsed;
  }

  /** Reads a short integer. @returns false if the input is anything else. */
  private shortInteger(L: number): boolean {
    const { bytes } = this.lua;
    let value = 0;
    for (let at = this.at; at < this.end && at - this.at < shortDigits; at++) {
      const byte = bytes[at];
      if (byte >= char.zero && byte <= char.nine) value = value * 10 + byte - char.zero;
      else if (byte === char.comma || byte === char.closeArray || byte === char.closeObject) {
        this.at = at;
        this.lua.api.lua_pushnumber(L, value);
        return true;
      } else return false;
    }
    return false;
  }
}

/** Returns the bytes of an escaped character as latin1. The escape must be valid. */
function unescaped(sequence: string): string {
  const [, letter = ""] = sequence;
  if (letter !== "u") return escapes[letter] ?? letter;
  const units = sequence.split(/\\u/i).slice(1);
  const text = String.fromCharCode(...units.map((unit) => Number.parseInt(unit, 16)));
  return Buffer.from(text).toString("latin1");
}

export function decodeFunction(lua: LuaInstance, options: () => JsonOptions): HostFunction {
  const decoder = new JsonDecoder(lua, options);
  return (L) => {
    if (lua.api.lua_gettop(L) !== 1) lua.raiseArgument(L, 1, "expected 1 argument");
    const start = lua.checkString(L, 1);
    const { length } = lua;
    lua.charge(2 * length);
    if (length > 1 && (lua.bytes[start] === 0 || lua.bytes[start + 1] === 0))
      lua.raise(L, "JSON parser does not support UTF-16 or UTF-32");
    decoder.decode(L, start, start + length);
    return 1;
  };
}
