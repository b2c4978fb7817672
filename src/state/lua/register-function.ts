/**
 * `redis.register_function`, which exists only while the code of a library runs for the first time.
 * @module
 */
import { luaType, registryIndex } from "./api.ts";
import type { HostFunction } from "./host-functions.ts";
import type { LuaInstance } from "./instance.ts";

/** Flags for functions and scripts. */
export const flagNames: readonly string[] = [
  ...["no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"],
];
/** Also applies to library names. See base/long-names.ts for the length. */
export const namePattern = /^\w{1,16000}$/;
export const wrongName =
  "ERR Library names can only contain letters, numbers, or underscores(_) and must be at least " +
  "one character long";

/** A function that a library has registered. */
export interface LibraryFunction {
  readonly name: string;
  readonly description: string | null;
  readonly flags: readonly string[];
  /** Its reference in Lua's registry. */
  readonly reference: number;
}

interface Named {
  name: string | null;
  description: string | null;
  flags: readonly string[];
  hasCallback: boolean;
}

/** A library's functions, keyed by name. */
export type LibraryFunctions = Map<string, LibraryFunction>;

/**
 * @param loading - The functions of the library that is being loaded. It is null while a function
 *   is running, since that function may have kept a reference to this callback.
 */
export function registerFunction(
  lua: LuaInstance,
  loading: () => LibraryFunctions | null,
): HostFunction {
  const register = registering(lua);
  const unexpected = "ERR redis.register_function can only be called on FUNCTION LOAD command";
  return (L) => {
    const functions = loading();
    return functions === null ? lua.raiseReply(L, unexpected) : register(L, functions);
  };
}

function registering(lua: LuaInstance): (L: number, functions: LibraryFunctions) => number {
  const { api } = lua;
  const refuse = (L: number, text: string): never => lua.raiseReply(L, `ERR ${text}`);

  const flagsOf = (L: number): string[] => {
    if (!lua.isType(L, -1, "table"))
      refuse(
        L,
        "flags argument to redis.register_function must be a table representing function flags",
      );
    const flags: string[] = [];
    for (let n = 1; ; n++) {
      api.lua_rawgeti(L, -1, n);
      const flag = lua.isType(L, -1, "string") ? lua.text(L, -1) : null;
      const isEnd = lua.isType(L, -1, "nil");
      lua.pop(L);
      if (isEnd) return flags;
      if (flag === null || !flagNames.includes(flag)) refuse(L, "unknown flag given");
      flags.push(flag as string);
    }
  };

  /** Reads one field of the table. Its value is on top of the stack. */
  const readField = (L: number, field: string, found: Named): void => {
    if (field === "function_name") {
      found.name = lua.text(L, -1);
      if (found.name === null)
        refuse(L, "function_name argument given to redis.register_function must be a string");
    } else if (field === "description") {
      found.description = lua.text(L, -1);
      if (found.description === null)
        refuse(L, "description argument given to redis.register_function must be a string");
    } else if (field === "callback") {
      if (!lua.isType(L, -1, "function"))
        refuse(L, "callback argument given to redis.register_function must be a function");
      found.hasCallback = true;
    } else if (field === "flags") found.flags = flagsOf(L);
    else refuse(L, "unknown argument given to redis.register_function");
  };

  /** Leaves the callback on top of the stack. */
  const readTable = (L: number): Named => {
    if (!lua.isType(L, 1, "table"))
      refuse(
        L,
        "calling redis.register_function with a single argument is only applicable to Lua table " +
          "(representing named arguments).",
      );
    const found: Named = { name: null, description: null, flags: [], hasCallback: false };
    api.lua_pushnil(L);
    while (api.lua_next(L, 1) !== 0) {
      readField(L, lua.isType(L, -2, "string") ? (lua.text(L, -2) as string) : "", found);
      lua.pop(L);
    }
    if (found.name === null) refuse(L, "redis.register_function must get a function name argument");
    if (!found.hasCallback) refuse(L, "redis.register_function must get a callback argument");
    api.lua_getfield(L, 1, lua.name("callback"));
    return found;
  };

  const readPair = (L: number): Named => {
    const name = lua.text(L, 1);
    if (name === null) refuse(L, "first argument to redis.register_function must be a string");
    if (api.lua_type(L, 2) !== luaType.function)
      refuse(L, "second argument to redis.register_function must be a function");
    return { name, description: null, flags: [], hasCallback: true };
  };

  return (L, functions) => {
    const count = api.lua_gettop(L);
    if (count < 1 || count > 2) refuse(L, "wrong number of arguments to redis.register_function");
    const { name, description, flags } = count === 1 ? readTable(L) : readPair(L);
    if (name === null || !namePattern.test(name)) return lua.raiseReply(L, wrongName);
    if (functions.has(name)) refuse(L, "Function already exists in the library");
    const reference = api.luaL_ref(L, registryIndex);
    functions.set(name, { name, description, flags, reference });
    return 0;
  };
}
