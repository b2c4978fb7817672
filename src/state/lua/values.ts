/**
 * Converts command replies to Lua values, and a script's result to a reply, following Redis's
 * rules. The script has finished by the time its result is converted and none of its code may run,
 * so the conversion uses only raw table access.
 * @module
 */
import { formatDouble } from "../../resp/numbers.ts";
import { luaType } from "./api.ts";
import { ScriptStopped } from "./imports.ts";
import type { LuaInstance } from "./instance.ts";
import { kind, type ReplyTape } from "./reply-tape.ts";

/**
 * Maximum nesting depth of a script's result. A limit is needed because a table may contain itself.
 */
const nestingMax = 500;
const int64Min = -(2n ** 63n);

/** Pushes value `at` of the tape, including nested values. @returns the index of the next value. */
export function pushReply(lua: LuaInstance, L: number, tape: ReplyTape, at: number): number {
  const { api } = lua;
  // A corrupted interpreter could run another command meanwhile. Later values are from old replies.
  if (at >= tape.count) throw new ScriptStopped("crash");
  const number = tape.numbers[at];
  switch (tape.kinds[at]) {
    case kind.integer:
      api.lua_pushnumber(L, number);
      return at + 1;
    case kind.bulk:
      lua.pushBytes(L, tape.data, number, tape.ends[at]);
      return at + 1;
    case kind.nil:
    case kind.nilArray:
      if (tape.resp3) api.lua_pushnil(L);
      else api.lua_pushboolean(L, 0);
      return at + 1;
    case kind.ok:
      lua.pushField(L, "ok", "OK");
      return at + 1;
    case kind.bigInteger:
      api.lua_pushnumber(L, Number(tape.texts[number]));
      return at + 1;
    case kind.array:
      return pushArray(lua, L, tape, at + 1, number);
    case kind.set:
      return tape.resp3
        ? pushKeys(lua, L, tape, at + 1, number, 1)
        : pushArray(lua, L, tape, at + 1, number);
    case kind.map:
      return tape.resp3
        ? pushKeys(lua, L, tape, at + 1, number, 2)
        : pushArray(lua, L, tape, at + 1, number * 2);
    default:
      pushRare(lua, L, tape, at);
      return at + 1;
  }
}

/** Handles strings and the RESP3 types. */
function pushRare(lua: LuaInstance, L: number, tape: ReplyTape, at: number): void {
  const { api } = lua;
  const number = tape.numbers[at];
  const text = tape.texts[number] ?? "";
  const field = (name: string, push: () => void): void => {
    api.lua_createtable(L, 0, 1);
    push();
    api.lua_setfield(L, -2, lua.name(name));
  };
  const pushText = (): void => lua.pushText(L, text);
  const code = tape.kinds[at];
  if (code === kind.simple) lua.pushField(L, "ok", text);
  else if (code === kind.error) pushError(lua, L, text);
  else if (code === kind.bool && tape.resp3) api.lua_pushboolean(L, number);
  else if (code === kind.bool) api.lua_pushnumber(L, number);
  else if (code === kind.double && !tape.resp3) lua.pushText(L, formatDouble(number));
  else if (code === kind.double) field("double", () => api.lua_pushnumber(L, number));
  else if (code === kind.decimal && tape.resp3)
    field("double", () => api.lua_pushnumber(L, Number(text)));
  else if (code === kind.bigNumber && tape.resp3) field("big_number", pushText);
  else if (code === kind.verbatim) pushVerbatim(lua, L, text, tape.resp3);
  else pushText();
}

/** An error that a command has already counted. */
export function pushError(lua: LuaInstance, L: number, text: string): void {
  lua.pushField(L, "err", text);
  lua.api.lua_pushboolean(L, 1);
  lua.api.lua_setfield(L, -2, lua.name("ignore_error_stats_update"));
}

function pushVerbatim(lua: LuaInstance, L: number, text: string, resp3: boolean): void {
  const { api } = lua;
  const content = Buffer.from(text.slice(3)).toString("latin1");
  if (!resp3) {
    lua.pushText(L, content);
    return;
  }
  api.lua_createtable(L, 0, 1);
  api.lua_createtable(L, 0, 2);
  lua.pushText(L, content);
  api.lua_setfield(L, -2, lua.name("string"));
  lua.pushText(L, text.slice(0, 3));
  api.lua_setfield(L, -2, lua.name("format"));
  api.lua_setfield(L, -2, lua.name("verbatim_string"));
}

function pushArray(
  lua: LuaInstance,
  L: number,
  tape: ReplyTape,
  from: number,
  count: number,
): number {
  const { api } = lua;
  reserve(lua, L);
  api.lua_createtable(L, count, 0);
  let at = from;
  for (let n = 1; n <= count; n++) {
    at = pushReply(lua, L, tape, at);
    api.lua_rawseti(L, -2, n);
  }
  return at;
}

/** Pushes a set (`width` 1) as `{set={key=true}}`, or a map (2) as `{map={key=value}}`. */
function pushKeys(
  lua: LuaInstance,
  L: number,
  tape: ReplyTape,
  from: number,
  count: number,
  width: 1 | 2,
): number {
  const { api } = lua;
  reserve(lua, L);
  api.lua_createtable(L, 0, 1);
  // The iteration order of a table depends on how it grew. This order matches Redis's.
  api.lua_createtable(L, 0, 0);
  let at = from;
  for (let n = 0; n < count; n++) {
    at = pushReply(lua, L, tape, at);
    if (width === 2) at = pushReply(lua, L, tape, at);
    else api.lua_pushboolean(L, 1);
    api.lua_rawset(L, -3);
  }
  api.lua_setfield(L, -2, lua.name(width === 2 ? "map" : "set"));
  return at;
}

function reserve(lua: LuaInstance, L: number): void {
  if (lua.api.lua_checkstack(L, 5) === 0) lua.raise(L, "stack overflow");
}

/** Moves the value on top of the stack to the tape. @throws ScriptStopped if it is too long. */
export function takeResult(lua: LuaInstance, L: number, tape: ReplyTape, depth = 0): void {
  const { api } = lua;
  lua.charge(1);
  if (depth > nestingMax || api.lua_checkstack(L, 4) === 0) {
    tape.error("ERR reached lua stack limit");
    lua.pop(L);
    return;
  }
  switch (api.lua_type(L, -1)) {
    case luaType.string: {
      const at = lua.stringAt(L, -1);
      lua.chargeBytes(lua.length);
      tape.bulkFrom(lua.bytes, at, at + lua.length);
      break;
    }
    case luaType.number:
      tape.integer(toInteger(api.lua_tonumber(L, -1)));
      break;
    case luaType.boolean:
      if (tape.resp3) tape.bool(api.lua_toboolean(L, -1) !== 0);
      else if (api.lua_toboolean(L, -1) !== 0) tape.integer(1);
      else tape.nil();
      break;
    case luaType.table:
      if (!takeMarked(lua, L, tape, depth)) takeItems(lua, L, tape, depth);
      break;
    default:
      tape.nil();
  }
  lua.pop(L);
  if (tape.isTooLong) throw new ScriptStopped("memory");
}

/** Like the conversion from `double` to `long long` on x86-64. */
function toInteger(value: number): number | bigint {
  if (Math.abs(value) < 2 ** 53) return Math.trunc(value) + 0;
  return Number.isNaN(value) || Math.abs(value) >= 2 ** 63 ? int64Min : BigInt(value);
}

function takeItems(lua: LuaInstance, L: number, tape: ReplyTape, depth: number): void {
  const place = tape.open(kind.array);
  for (let n = 1; ; n++) {
    lua.api.lua_rawgeti(L, -1, n);
    if (lua.isType(L, -1, "nil")) {
      lua.pop(L);
      tape.resize(place, n - 1);
      return;
    }
    takeResult(lua, L, tape, depth + 1);
  }
}

/** Fields that give a table a special meaning, in the order in which Redis checks them. */
const markers = [
  ["err", "string"],
  ["ok", "string"],
  ["double", "number"],
  ["map", "table"],
  ["set", "table"],
  ["big_number", "string"],
  ["verbatim_string", "table"],
] as const;

/** @returns false if the table is an array. */
function takeMarked(lua: LuaInstance, L: number, tape: ReplyTape, depth: number): boolean {
  for (const [name, type] of markers) {
    lua.pushRaw(L, -1, name);
    if (lua.isType(L, -1, type)) {
      const taken = takeField(lua, L, tape, name, depth);
      lua.pop(L);
      if (taken) return true;
    } else lua.pop(L);
  }
  return false;
}

function takeField(
  lua: LuaInstance,
  L: number,
  tape: ReplyTape,
  name: (typeof markers)[number][0],
  depth: number,
): boolean {
  if (name === "err") tape.error(lua.textInC(L, -1) as string);
  else if (name === "ok") tape.simple(lua.textInC(L, -1) as string);
  else if (name === "double") tape.double(lua.api.lua_tonumber(L, -1));
  else if (name === "big_number")
    tape.bigNumber((lua.text(L, -1) as string).replace(/[\r\n]/g, " "));
  else if (name === "verbatim_string") return takeVerbatim(lua, L, tape);
  else takeKeys(lua, L, tape, name, depth);
  return true;
}

function takeKeys(
  lua: LuaInstance,
  L: number,
  tape: ReplyTape,
  name: "map" | "set",
  depth: number,
): void {
  const { api } = lua;
  const place = tape.open(kind[name]);
  let count = 0;
  api.lua_pushnil(L);
  while (api.lua_next(L, -2) !== 0) {
    // `lua_next` needs the key again, so the tape takes a copy.
    if (name === "set") lua.pop(L);
    api.lua_pushvalue(L, name === "set" ? -1 : -2);
    takeResult(lua, L, tape, depth + 1);
    if (name === "map") takeResult(lua, L, tape, depth + 1);
    count++;
  }
  tape.resize(place, count);
}

function takeVerbatim(lua: LuaInstance, L: number, tape: ReplyTape): boolean {
  lua.pushRaw(L, -1, "string");
  lua.pushRaw(L, -2, "format");
  const format = lua.isType(L, -1, "string") ? lua.text(L, -1) : null;
  const at = lua.isType(L, -2, "string") ? lua.stringAt(L, -2) : 0;
  if (at !== 0) lua.chargeBytes(lua.length);
  const text = at === 0 ? null : lua.bytes.toString("utf8", at, at + lua.length);
  lua.pop(L, 2);
  if (text === null || format === null) return false;
  tape.verbatim(format.slice(0, 3).padEnd(3), text);
  return true;
}
