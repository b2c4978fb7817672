/**
 * Runs scripts. A run depends only on its inputs: it starts from a copy of the memory that was made
 * when the script was loaded, and it stops when its fuel is used up, if not before.
 * @module
 */

import { assert } from "../../base/assert.ts";
import { StrongroomError } from "../../base/errors.ts";
import { makeRoom, noteGarbage } from "../../base/garbage.ts";
import type { Reply } from "../../resp/reply.ts";
import { globalsIndex, registryIndex } from "./api.ts";
import { collectedBytesMax } from "./byte-collector.ts";
import { JsonOptions } from "./cjson/options.ts";
import { addFunctions } from "./host-functions.ts";
import { heapEnd, imageBytes, type MemoryImage, restoreImage, takeImage } from "./image.ts";
import { longJump, ScriptStopped, type StopReason } from "./imports.ts";
import { LuaInstance } from "./instance.ts";
import { type LibraryState, openLibraries } from "./libraries.ts";
import { hideGlobals, restoreGlobals } from "./library-globals.ts";
import { luaPrice } from "./prices.ts";
import { ScriptRandom } from "./random.ts";
import { setProtected } from "./read-only.ts";
import type { ScriptHost } from "./redis-api.ts";
import {
  type LibraryFunction,
  type LibraryFunctions,
  registerFunction,
} from "./register-function.ts";
import { ReplyTape, tapeBytesMax } from "./reply-tape.ts";
import { takeResult } from "./values.ts";
import { isTrap, type WasmModule } from "./webassembly.ts";

/** Names that function libraries need. */
const fieldNames = ["callback", "redis", "@user_function"];
/** Fuel for compiling a script. It is not charged to the script's runs. */
const compileFuel = 1_000_000_000;
/** Fuel for running a library's code, which amounts to about half a second, as in Redis. */
const libraryFuel = 100_000_000;
const fuelMax = 2 ** 31 - 1;
/** An instance whose heap has grown larger than this is replaced, to free its memory. */
const heapKeptBytesMax = 8 << 20;
const sourceName = "@user_script";
const librarySourceName = "@user_function";
/** Functions of the `redis` table that are not available to libraries. */
const scriptOnly = ["replicate_commands", "breakpoint", "debug"];

/** Values for `KEYS` and `ARGV`. Value n is `buffer[start(n), end(n))`. */
export interface ScriptArguments {
  readonly buffer: Buffer;
  readonly count: number;
  start(n: number): number;
  end(n: number): number;
}

export interface ScriptCall {
  readonly args: ScriptArguments;
  /** Number of leading values that are keys. */
  readonly keyCount: number;
  readonly fuel: number;
  /** The initial 32-bit seed for `math.random`. */
  readonly seed: number;
  readonly host: ScriptHost;
  /** By default, the only limit is the size of the interpreter's memory. */
  readonly budget?: ScriptBudget;
}

/** The limits of a run, other than its fuel. */
interface ScriptBudget {
  /** In bytes. */
  readonly memory: {
    readonly scriptHeapMax: number;
    readonly scriptReplyMax: number;
    /** Below 1 on a small node. */
    readonly scale?: number;
    explainScript?(): string;
  };
  /** Null for a script that runs as part of a log entry. */
  readonly deadline: { hasPassed(): boolean } | null;
}

/** A script or a function that is ready to run. */
export interface LoadedScript {
  /** SHA-1 of the source in hexadecimal, or the name of the function. */
  readonly name: string;
  readonly image: MemoryImage;
  readonly reference: number;
  /**
   * A function receives keys and values as arguments, whereas a script receives them in `KEYS` and
   * `ARGV`.
   */
  readonly isFunction: boolean;
}

export interface LoadedLibrary {
  readonly image: MemoryImage;
  readonly functions: ReadonlyMap<string, LibraryFunction>;
}

/** Thrown if the source cannot be compiled. The message gives the reason, without an error code. */
export class ScriptError extends Error {
  override readonly name = "ScriptError";
  /** The fuel that the attempt has used. */
  fuel = 0;
}

const stopText = (reason: StopReason, detail?: string): string => {
  const codes = {
    fuel: "SCRIPT_TOO_LONG",
    depth: "SCRIPT_TOO_DEEP",
    memory: "SCRIPT_TOO_LARGE",
    time: "READ_TIMED_OUT",
    crash: "SCRIPT_CRASHED",
  } as const;
  return new StrongroomError(codes[reason], detail).explain();
};

/**
 * The reason why a script was stopped, or null if the script did not cause the error. An invalid
 * memory access depends only on the script, so it happens on every replica.
 */
function stopReason(error: unknown, thrown: unknown): StopReason | null {
  if (error instanceof ScriptStopped) return error.reason;
  // Only a corrupted jump buffer lets a Lua error pass every protected call.
  if (error === longJump) return "crash";
  return isTrap(error) && error !== thrown ? "crash" : null;
}

export class LuaEngine {
  private readonly module: WasmModule;
  private readonly state: LibraryState;
  private lua!: LuaInstance;
  /** Index of the error handler in the module's table. */
  private handler = 0;
  private register = 0;
  /** The functions of the library that is being loaded, or null if none is being loaded. */
  private registered: LibraryFunctions | null = null;
  /** The memory image from before any script was loaded. */
  private base!: MemoryImage;
  private isRunning = false;
  /** The total fuel granted to the current compilation. */
  private loadingFuel = 0;
  /** The interpreter may have changed any byte of its memory, so the instance is replaced. */
  private hasCrashed = false;

  /** @param sha1 - Returns the digest in hexadecimal. */
  constructor(module: WasmModule, sha1: (data: Uint8Array) => string) {
    this.module = module;
    this.state = {
      sha1,
      host: null,
      thrown: null,
      tape: new ReplyTape(),
      json: new JsonOptions(),
      firstFuel: 0,
      random: new ScriptRandom(),
    };
    this.begin();
  }

  /** Creates an instance. All instances start with identical memory. */
  private begin(): void {
    this.lua = new LuaInstance(this.module);
    this.hasCrashed = false;
    openLibraries(this.lua, this.state);
    const { lua } = this;
    for (const name of fieldNames) lua.name(name);
    this.handler = addFunctions(lua.api, [(L) => this.describeError(L)]);
    this.register = addFunctions(lua.api, [registerFunction(lua, () => this.registered)]);
    this.lua.isComplete = true;
    this.base = takeImage(this.lua);
  }

  /**
   * Returns the heap size that scripts have used. It does not run any Lua code, which would need
   * fuel.
   */
  get heapBytes(): number {
    return heapEnd(this.lua) - this.lua.stackBase;
  }

  private get isSpent(): boolean {
    const { heapBytes, lua } = this;
    if (this.hasCrashed || heapBytes > heapKeptBytesMax) return true;
    // A small node cannot also keep the string buffers of the libraries.
    return heapBytes + lua.bufferBytes > lua.collectedBytesMax + heapKeptBytesMax / 4;
  }

  /** Only the garbage collector can free the memory of an instance. */
  private renewIfSpent(): void {
    if (!this.isSpent) return;
    noteGarbage(this.hasCrashed ? heapKeptBytesMax : this.heapBytes);
    this.begin();
  }

  private restore(image: MemoryImage, fuel: number): void {
    // The module's own functions need fuel too.
    this.lua.fuel = fuelMax;
    this.renewIfSpent();
    restoreImage(this.lua, image);
    this.lua.fuel = Math.min(fuel, fuelMax);
    this.state.firstFuel = this.lua.fuel;
    this.state.json = new JsonOptions();
    this.state.tape.resp3 = false;
    this.state.tape.bytesMax = tapeBytesMax;
    this.lua.collectedBytesMax = collectedBytesMax;
  }

  /**
   * Compiles a script.
   * @param fuel - Compilation fails if this runs out. The amount does not affect a successful
   *   result.
   * @throws ScriptError
   */
  load(name: string, source: Buffer, fuel = fuelMax, heapBytesMax = Infinity): LoadedScript {
    return this.loading(fuel, heapBytesMax, () => {
      this.compile(source, sourceName, "Error compiling script (new function): ");
      const { api, main: L } = this.lua;
      const reference = api.luaL_ref(L, registryIndex);
      api.lua_settop(L, 0);
      return {
        name,
        image: takeImage(this.lua, this.usedOf(this.loadingFuel)),
        reference,
        isFunction: false,
      };
    });
  }

  /**
   * Runs the code of a library, which registers its functions.
   * @throws ScriptError
   */
  loadLibrary(source: Buffer, fuel = fuelMax, heapBytesMax = Infinity): LoadedLibrary {
    return this.loading(fuel, heapBytesMax, () => {
      const { lua } = this;
      const { api, main: L } = lua;
      const registered: LibraryFunctions = new Map();
      this.registered = registered;
      for (const name of scriptOnly) this.removeRedisField(name);
      hideGlobals(lua, this.register);
      api.lua_pushcclosure(L, this.handler, 0);
      this.compile(source, librarySourceName, "Error compiling function: ");
      const compiling = this.usedOf(this.loadingFuel);
      this.loadingFuel = Math.min(compiling + libraryFuel, fuel);
      lua.fuel = this.loadingFuel - compiling;
      this.watchHeap(heapBytesMax);
      if (api.lua_pcall(L, 0, 0, 2) !== 0) {
        if (lua.isType(L, -1, "table")) lua.pushRaw(L, -1, "err");
        throw new ScriptError(`Error registering functions: ${lua.text(L, -1)}`);
      }
      if (registered.size === 0) throw new ScriptError("No functions registered");
      restoreGlobals(lua);
      return { image: takeImage(lua, this.usedOf(this.loadingFuel)), functions: registered };
    });
  }

  private usedOf(fuel: number): number {
    return fuel - this.lua.fuel;
  }

  private removeRedisField(name: string): void {
    const { lua } = this;
    const { api, main: L } = lua;
    api.lua_getfield(L, globalsIndex, lua.name("redis"));
    lua.pushText(L, name);
    api.lua_pushnil(L);
    setProtected(lua, -3);
    lua.pop(L);
  }

  private checkHeap(bytesMax: number): void {
    if (this.heapBytes > bytesMax) throw new ScriptStopped("memory");
  }

  private watchHeap(bytesMax: number): void {
    if (bytesMax < Infinity) this.lua.watch(() => this.checkHeap(bytesMax));
  }

  private loading<Result>(fuel: number, heapBytesMax: number, load: () => Result): Result {
    assert(!this.isRunning, "a script was loaded inside another script");
    this.loadingFuel = Math.min(compileFuel, fuel);
    this.restore(this.base, this.loadingFuel);
    this.watchHeap(heapBytesMax);
    try {
      const loaded = load();
      this.checkHeap(heapBytesMax);
      return loaded;
    } catch (error) {
      const reason = stopReason(error, null);
      this.hasCrashed = reason === "crash";
      const isLimited = reason === "memory" && heapBytesMax < Infinity;
      const detail = isLimited ? `the limit for loading is ${heapBytesMax >> 20} MiB` : undefined;
      const failure = reason === null ? error : new ScriptError(stopText(reason, detail));
      if (failure instanceof ScriptError)
        failure.fuel = this.usedOf(this.loadingFuel) + this.fixedFuel(this.base);
      throw failure;
    } finally {
      this.registered = null;
    }
  }

  /** Pushes the compiled code. @throws ScriptError */
  private compile(source: Buffer, name: string, prefix: string): void {
    const { lua } = this;
    const { main: L } = lua;
    if (lua.compile(L, source, lua.name(name)) !== 0)
      throw new ScriptError(prefix + lua.text(L, -1));
  }

  /**
   * Runs a script and writes exactly one reply.
   * @returns the fuel used, including the cost of preparing the memory.
   * @throws whatever a command called by the script throws, except errors meant for clients.
   */
  run(script: LoadedScript, call: ScriptCall, reply: Reply): number {
    assert(!this.isRunning, "a script was run inside another script");
    this.restore(script.image, call.fuel);
    const { state } = this;
    this.isRunning = true;
    state.host = call.host;
    state.thrown = null;
    state.random.seed(call.seed);
    this.limit(call);
    try {
      this.execute(script, call);
    } catch (error) {
      // If there is no host, the script has finished, and a failure can only affect its reply.
      const reason = stopReason(error, state.thrown) ?? (state.host === null ? "crash" : null);
      if (reason === null) throw error;
      this.hasCrashed = reason === "crash";
      state.tape.clear();
      const memory = reason === "memory" ? call.budget?.memory : undefined;
      state.tape.error(`ERR ${stopText(reason, memory?.explainScript?.())}`);
    } finally {
      this.isRunning = false;
      state.host = null;
    }
    const used = this.usedOf(call.fuel);
    try {
      state.tape.replay(reply);
      const { firstError } = state.tape;
      if (firstError !== null) call.host.failed?.(firstError);
    } finally {
      state.tape.clear();
    }
    const fuel = used + this.fixedFuel(script.image);
    this.renewIfSpent();
    return fuel;
  }

  /**
   * The heap is checked at fixed fuel intervals, so a script stops at the same point on every
   * replica.
   */
  private limit({ budget }: ScriptCall): void {
    if (budget === undefined) return;
    const { scriptHeapMax, scriptReplyMax, scale = 1 } = budget.memory;
    this.state.tape.bytesMax = scriptReplyMax;
    if (scale < 1) this.lua.collectedBytesMax = scriptReplyMax;
    this.lua.watch(() => {
      const { heapBytes } = this;
      if (heapBytes > scriptHeapMax) throw new ScriptStopped("memory");
      if (heapBytes > heapKeptBytesMax) makeRoom(scriptHeapMax);
      if (budget.deadline?.hasPassed() === true) throw new ScriptStopped("time");
    });
  }

  /** Charge fuel for the overhead of the code that has just run. */
  private fixedFuel(image: MemoryImage): number {
    return (
      luaPrice.beginning +
      imageBytes(image) / luaPrice.bytesPerUnit +
      (this.isSpent ? luaPrice.renewal : 0)
    );
  }

  private execute(script: LoadedScript, { args, keyCount }: ScriptCall): void {
    const { lua, state } = this;
    const { api, main: L } = lua;
    const { name, reference, isFunction } = script;
    if (!isFunction) {
      this.setList("KEYS", args, 0, keyCount);
      this.setList("ARGV", args, keyCount, args.count);
    }
    api.lua_pushcclosure(L, this.handler, 0);
    api.lua_rawgeti(L, registryIndex, reference);
    if (isFunction) {
      this.pushList(args, 0, keyCount);
      this.pushList(args, keyCount, args.count);
    }
    const failed = api.lua_pcall(L, isFunction ? 2 : 0, 1, 1) !== 0;
    state.host = null;
    state.tape.clear();
    if (failed) state.tape.error(this.errorText(name));
    else takeResult(lua, L, state.tape);
  }

  private setList(name: string, args: ScriptArguments, from: number, to: number): void {
    const { lua } = this;
    lua.pushText(lua.main, name);
    this.pushList(args, from, to);
    setProtected(lua, globalsIndex);
  }

  private pushList(args: ScriptArguments, from: number, to: number): void {
    const { lua } = this;
    const { api, main: L } = lua;
    api.lua_createtable(L, to - from, 0);
    for (let n = from; n < to; n++) {
      lua.pushBytes(L, args.buffer, args.start(n), args.end(n));
      api.lua_rawseti(L, -2, n - from + 1);
    }
  }

  /** The error handler, which wraps any error in a table and adds its location in the script. */
  private describeError(L: number): number {
    const { lua } = this;
    const { api } = lua;
    const position = lua.position(L);
    if (!lua.isType(L, 1, "table")) {
      lua.pushField(L, "err", `ERR ${lua.textInC(L, 1) ?? "nil"}`);
      api.lua_replace(L, 1);
    }
    api.lua_settop(L, 1);
    if (position === null) return 1;
    lua.pushText(L, position.source);
    api.lua_setfield(L, 1, lua.name("source"));
    api.lua_pushnumber(L, position.line);
    api.lua_setfield(L, 1, lua.name("line"));
    return 1;
  }

  /** The error reply for the error on top of the stack. */
  private errorText(name: string): string {
    const { lua } = this;
    const { main: L } = lua;
    if (!lua.isType(L, -1, "table")) {
      const text = lua.text(L, -1) ?? "execution failure";
      return `ERR Error running script ${name}, ${text.slice(0, 100)}`;
    }
    const field = (key: string): string | null => {
      lua.pushRaw(L, -1, key);
      const text = lua.textInC(L, -1);
      lua.pop(L);
      return text;
    };
    const text = field("err") ?? "ERR unknown error";
    const source = field("source");
    const line = field("line");
    return source === null ? text : `${text} script: ${name}, on ${source}:${line}.`;
  }
}
