/**
 * `cjson.decode`. Reads the text in Lua's memory, and passes its strings to Lua from there.
 *
 * The structure (RFC 8259) is read by a state machine with a stack of open containers. Their
 * tables, each followed by the key of its unfinished member, are on Lua's stack. The calls into Lua
 * consume fuel, so their sequence is part of the price.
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

/** The states of the decoder, each named by what a syntax error says was expected. */
type Expected =
  | "value"
  | "object key string"
  | "colon"
  | "comma or object end"
  | "comma or array end"
  | "the end";

/** Marks an object in `JsonDecoder.lengths`. */
const anObject = -1;

class JsonDecoder {
  private readonly lua: LuaInstance;
  private readonly options: () => JsonOptions;
  /** The decoded contents of a string that contains escapes. */
  private readonly out: ByteCollector;
  /** For each open container, by its depth from 1: the number of elements so far, or `anObject`. */
  private readonly lengths = new Int32Array(depthMax + 1);
  private depth = 0;
  private start = 0;
  private at = 0;
  private end = 0;

  constructor(lua: LuaInstance, options: () => JsonOptions) {
    this.lua = lua;
    this.out = new ByteCollector(lua);
    this.options = options;
  }

  /** Pushes the value of the JSON text at `start` in Lua's memory. */
  decode(L: number, start: number, length: number): void {
    this.start = start;
    this.at = start;
    this.end = start + length;
    this.depth = 0;
    let expected: Expected = "value";
    while (expected !== "the end") expected = this.step(L, expected) ?? this.refuse(L, expected);
    if (this.next() !== -1) this.refuse(L, expected);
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

  private refuse(L: number, wanted: Expected): never {
    const { lua, start, end } = this;
    const { name, at } = describeToken(lua.textAt(start, end - start), this.at - start);
    return lua.raise(L, `Expected ${wanted} but found ${name} at character ${at + 1}`);
  }

  /** Consumes the next token if it is this punctuation mark. */
  private take(mark: number): boolean {
    if (this.next() !== mark) return false;
    this.at++;
    return true;
  }

  /** Consumes what is expected. @returns the next state, or null if the text has something else. */
  private step(L: number, expected: Exclude<Expected, "the end">): Expected | null {
    switch (expected) {
      case "value": {
        const first = this.next();
        if (first === char.openArray || first === char.openObject) return this.open(L, first);
        if (first === char.quote) this.string(L);
        else this.scalar(L, first);
        return this.store(L);
      }
      case "object key string":
        if (this.next() !== char.quote) return null;
        this.string(L);
        return "colon";
      case "colon":
        return this.take(char.colon) ? "value" : null;
      case "comma or object end":
        if (this.take(char.comma)) return "object key string";
        return this.take(char.closeObject) ? this.close(L) : null;
      case "comma or array end":
        if (this.take(char.comma)) return "value";
        return this.take(char.closeArray) ? this.close(L) : null;
    }
  }

  /** Pushes the table for the container that begins with `bracket`. It counts as a nested call. */
  private open(L: number, bracket: number): Expected {
    const { lua } = this;
    const { api } = lua;
    const { decodeDepth, marksArrays } = this.options();
    const isArray = bracket === char.openArray;
    const depth = ++this.depth;
    this.at++;
    if (depth > Math.min(decodeDepth, depthMax) || api.lua_checkstack(L, 3) === 0) {
      const place = this.at - this.start;
      lua.raise(L, `Found too many nested data structures (${depth}) at character ${place}`);
    }
    lua.enter();
    api.lua_createtable(L, 0, 0);
    this.lengths[depth] = isArray ? 0 : anObject;
    if (!isArray) return this.take(char.closeObject) ? this.close(L) : "object key string";
    if (marksArrays) {
      api.lua_getfield(L, registryIndex, lua.name(arrayMetatable));
      api.lua_setmetatable(L, -2);
    }
    return this.take(char.closeArray) ? this.close(L) : "value";
  }

  private close(L: number): Expected {
    this.lua.leave();
    this.depth--;
    return this.store(L);
  }

  /** Moves the finished value on top of Lua's stack into the innermost container, if any. */
  private store(L: number): Expected {
    const { lua, lengths, depth } = this;
    if (depth === 0) return "the end";
    if (lengths[depth] === anObject) {
      lua.api.lua_rawset(L, -3);
      return "comma or object end";
    }
    lua.api.lua_rawseti(L, -2, ++lengths[depth]);
    return "comma or array end";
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
    for (let from = 1; from < last;) {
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
    const { bytes, length } = lua;
    lua.charge(length * luaPrice.jsonByte);
    // A text begins with an ASCII character, which has a zero byte in the wider encodings.
    if (length >= 2 && (bytes[start] === 0 || bytes[start + 1] === 0))
      lua.raise(L, "JSON parser does not support UTF-16 or UTF-32");
    decoder.decode(L, start, length);
    return 1;
  };
}
