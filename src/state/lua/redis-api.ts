/**
 * The `redis` library for scripts, as in Redis 8.8. Valkey also calls it `server`.
 * @module
 */

import { formatDouble } from "../../resp/numbers.ts";
import { redisVersion } from "../../resp/version.ts";
import { luaType } from "./api.ts";
import type { HostFunction } from "./host-functions.ts";
import { ScriptStopped } from "./imports.ts";
import type { LuaInstance } from "./instance.ts";
import { kind, type ReplyTape } from "./reply-tape.ts";
import { stackSize, stringOn } from "./stack.ts";
import { pushError, pushReply } from "./values.ts";

/** The arguments of a command, including its name. Argument n is `buffer[starts[n], ends[n])`. */
export interface CallArguments {
  readonly buffer: Buffer;
  readonly starts: number[];
  readonly ends: number[];
  count: number;
}

/** Gives a script access to commands. */
export interface ScriptHost {
  /**
   * Runs a command and writes its reply.
   * @param fuel - The fuel that the script has left.
   * @returns the fuel that the command consumed.
   */
  call(args: CallArguments, reply: ReplyTape, fuel: number): number;
  /** Returns whether the script may run this command, or an error if the call is invalid. */
  mayCall(args: CallArguments): boolean | string;
  /** Called when the script's reply is an error that begins with this text. */
  failed?(error: string): void;
}

/** The state of `redis` in the current run. */
export interface RedisState {
  host: ScriptHost | null;
  readonly tape: ReplyTape;
  /** The exception that a command threw. */
  thrown: unknown;
  readonly sha1: (data: Uint8Array) => string;
}

const wrongArguments = "ERR Lua redis lib command arguments must be strings or integers";
const noArguments = "ERR Please specify at least one argument for this redis lib call";
const outside = "ERR redis.call/pcall can only be called inside a script invocation";
const outsideCheck = "ERR redis.acl_check_cmd can only be called inside a script invocation";
const replicationModes = 3;
const logLevels = 3;
/** A command may use as much V8 stack as this many calls, for example to match a pattern. */
const commandDepth = 800;

/** Formats a number as Redis does when it passes one to a command. */
function argumentText(value: number): string {
  if (Number.isNaN(value)) return "-nan";
  return value === 0 ? "0" : formatDouble(value);
}

/**
 * Converts a number on the stack to a string. @returns the string's address, or 0 for other types.
 */
function numberToString(lua: LuaInstance, L: number, n: number): number {
  const { api } = lua;
  if (api.lua_type(L, n) !== luaType.number) return 0;
  lua.pushText(L, argumentText(api.lua_tonumber(L, n)));
  api.lua_replace(L, n);
  return stringOn(lua, L, n);
}

/** Locates the arguments in Lua's memory, leaving them on the stack. @returns an error, or null. */
function findArguments(lua: LuaInstance, L: number, args: CallArguments): string | null {
  args.count = stackSize(lua, L);
  if (args.count === 0) return noArguments;
  for (let n = 1; n <= args.count; n++) {
    const at = stringOn(lua, L, n) || numberToString(lua, L, n);
    if (at === 0) return wrongArguments;
    args.starts[n - 1] = at;
    args.ends[n - 1] = at + lua.length;
  }
  return null;
}

/** Runs a command. @returns the fuel that it consumed. */
function callHost(state: RedisState, args: CallArguments, fuel: number): number {
  try {
    return state.host?.call(args, state.tape, fuel) ?? 0;
  } catch (error) {
    state.thrown = error;
    throw error;
  }
}

/** @param raises - If true, an error reply is raised as a Lua error. */
function callFunction(lua: LuaInstance, state: RedisState, raises: boolean): HostFunction {
  const args: CallArguments = { buffer: lua.bytes, starts: [], ends: [], count: 0 };
  const { tape } = state;
  return (L) => {
    const { host } = state;
    const refusal = host === null ? outside : findArguments(lua, L, args);
    if (refusal !== null) {
      lua.pushField(L, "err", refusal);
      return raises ? lua.api.lua_error(L) : 1;
    }
    tape.clear();
    lua.requireDepth(commandDepth);
    lua.charge(callHost(state, args, lua.fuel));
    if (tape.isTooLong) throw new ScriptStopped("memory");
    lua.api.lua_settop(L, 0);
    if (tape.kinds[0] !== kind.error) {
      pushReply(lua, L, tape, 0);
      return 1;
    }
    pushError(lua, L, tape.texts[0]);
    return raises ? lua.api.lua_error(L) : 1;
  };
}

/** Implements `redis.status_reply` and `redis.error_reply`. */
function replyFunction(lua: LuaInstance, field: "ok" | "err"): HostFunction {
  return (L) => {
    if (lua.api.lua_gettop(L) !== 1 || !lua.isType(L, 1, "string")) {
      lua.pushField(L, "err", "ERR wrong number or type of arguments");
      return 1;
    }
    if (field === "ok") lua.pushField(L, field, lua.text(L, 1) as string);
    else lua.pushField(L, field, errorText(lua.textInC(L, 1) as string));
    return 1;
  };
}

/** An error must start with a code. Leading and trailing line breaks are removed. */
function errorText(given: string): string {
  const whole = given.startsWith("-") ? given.slice(1) : given;
  const space = whole.indexOf(" ");
  const text = whole.slice(space + 1).replace(/^[\r\n]+/, "");
  let end = text.length;
  // A pattern anchored at the end would try every position in the text.
  while (end > 0 && "\r\n".includes(text[end - 1])) end--;
  return `${space < 0 ? "ERR" : whole.slice(0, space)} ${text.slice(0, end)}`;
}

/** The functions that do not call commands. */
function settings(lua: LuaInstance, { tape, sha1 }: RedisState): Record<string, HostFunction> {
  const { api } = lua;
  return {
    sha1hex(L) {
      if (api.lua_gettop(L) !== 1) lua.raiseReply(L, "ERR wrong number of arguments");
      const at = lua.stringAt(L, 1);
      lua.charge(300 + lua.length);
      lua.pushText(L, sha1(at === 0 ? Buffer.alloc(0) : lua.bytes.subarray(at, at + lua.length)));
      return 1;
    },
    /** The node's log must not contain user data, so the text is not written. */
    log(L) {
      if (api.lua_gettop(L) < 2)
        lua.raiseReply(L, "ERR redis.log() requires two arguments or more.");
      if (api.lua_isnumber(L, 1) === 0)
        lua.raiseReply(L, "ERR First argument must be a number (log level).");
      const level = api.lua_tonumber(L, 1);
      if (!(level >= 0 && level <= logLevels)) lua.raiseReply(L, "ERR Invalid log level.");
      return 0;
    },
    setresp(L) {
      if (api.lua_gettop(L) !== 1) lua.raiseReply(L, "ERR redis.setresp() requires one argument.");
      const version = api.lua_tonumber(L, 1);
      if (version !== 2 && version !== 3) lua.raiseReply(L, "ERR RESP version must be 2 or 3.");
      tape.resp3 = version === 3;
      return 0;
    },
    /** Scripts always run on every replica, so the mode has no effect. */
    set_repl(L) {
      if (api.lua_gettop(L) !== 1) lua.raiseReply(L, "ERR redis.set_repl() requires one argument.");
      const mode = api.lua_tonumber(L, 1);
      if ((mode & ~replicationModes) !== 0)
        lua.raiseReply(
          L,
          "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.",
        );
      return 0;
    },
    replicate_commands(L) {
      api.lua_pushboolean(L, 1);
      return 1;
    },
    /** There is no debugger. */
    breakpoint(L) {
      api.lua_pushboolean(L, 0);
      return 1;
    },
    debug: () => 0,
  };
}

function checkFunction(lua: LuaInstance, state: RedisState): HostFunction {
  const args: CallArguments = { buffer: lua.bytes, starts: [], ends: [], count: 0 };
  return (L) => {
    const refusal = state.host === null ? outsideCheck : findArguments(lua, L, args);
    if (refusal !== null) lua.raiseReply(L, refusal);
    for (let n = 0; n < args.count; n++) lua.charge(50 + args.ends[n] - args.starts[n]);
    const allowed = state.host?.mayCall(args);
    if (typeof allowed === "string") lua.raiseReply(L, allowed);
    lua.api.lua_pushboolean(L, allowed ? 1 : 0);
    return 1;
  };
}

export function redisFunctions(lua: LuaInstance, state: RedisState): Record<string, HostFunction> {
  return {
    call: callFunction(lua, state, true),
    pcall: callFunction(lua, state, false),
    status_reply: replyFunction(lua, "ok"),
    error_reply: replyFunction(lua, "err"),
    acl_check_cmd: checkFunction(lua, state),
    ...settings(lua, state),
  };
}

export const redisConstants = {
  LOG_DEBUG: 0,
  LOG_VERBOSE: 1,
  LOG_NOTICE: 2,
  LOG_WARNING: 3,
  REPL_NONE: 0,
  REPL_AOF: 1,
  REPL_SLAVE: 2,
  REPL_REPLICA: 2,
  REPL_ALL: 3,
  REDIS_VERSION: redisVersion,
  REDIS_VERSION_NUM: redisVersion.split(".").reduce((sum, part) => sum * 256 + Number(part), 0),
} as const;
