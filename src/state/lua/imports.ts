/**
 * The imports of the Lua module. Scripts get no files, no clock and no environment: the functions
 * for them always fail. The other imports raise errors, as C programs do with `longjmp`, and copy
 * memory.
 * @module
 */

import type { LuaApi } from "./api.ts";
import { luaPrice } from "./prices.ts";
import type { WasmFunction } from "./webassembly.ts";

/** The limit that a script has exceeded. */
export type StopReason = "fuel" | "depth" | "memory" | "time" | "crash";

/** Thrown when a script reaches a limit. Lua code cannot catch it. */
export class ScriptStopped extends Error {
  override readonly name = "ScriptStopped";
  readonly reason: StopReason;

  constructor(reason: StopReason) {
    super(reason);
    this.reason = reason;
  }
}

/** Maximum nesting depth of recursive functions, far below the limit of V8's stack. */
export const depthMax = 2000;
/** A protected call passes through TypeScript, which uses as much V8 stack as this many calls. */
const protectedDepth = 4;

/** Thrown instead of `longjmp`. Not an Error, because creating one is slow. */
export const longJump = Symbol("longjmp");

/** Used by the imports. It is set only once the module has been instantiated. */
export interface Instance {
  readonly api: LuaApi;
  readonly bytes: Uint8Array;
  /** @throws ScriptStopped unless the range lies within `bytes`. */
  checked(at: number, length: number): number;
  /**
   * Called when the module's fuel counter has dropped below 0, to `left`. Refills the counter.
   * @throws ScriptStopped
   */
  refuel(left: number): void;
}

/** Consumes fuel. @throws ScriptStopped if not enough is left. */
export function charge(instance: Instance, units: number): void {
  const { fuel } = instance.api;
  const left = fuel.value - Math.ceil(units);
  if (left < 0) instance.refuel(left);
  else fuel.value = left;
}

const fails = (): number => -1;
const nothing = (): number => 0;

const failing = (...names: readonly string[]): Record<string, () => number> =>
  Object.fromEntries(names.map((name) => [name, fails]));

const withoutSystem = {
  ...failing("__syscall_openat", "__syscall_fcntl64", "__syscall_ioctl", "__syscall_dup3"),
  ...failing("__syscall_unlinkat", "__syscall_rmdir", "__syscall_renameat"),
  ...failing("__syscall_readlinkat", "_emscripten_system"),
  ...failing("_mktime_js", "_localtime_js", "_gmtime_js", "_tzset_js"),
  /** Lua aborts if it runs out of memory outside of a protected call. */
  exit(): never {
    throw new ScriptStopped("memory");
  },
  strftime: nothing,
  emscripten_date_now: nothing,
  _emscripten_get_now_is_monotonic: nothing,
  // The memory is allocated at its final size, so it never grows.
  emscripten_resize_heap: nothing,
};

export function importsFor(instance: Instance): object {
  /** Caches the module's function table, whose entries never change once they are set. */
  const functions: WasmFunction[] = [];
  return {
    env: {
      ...withoutSystem,
      emscripten_memcpy_js(to: number, from: number, bytes: number): void {
        instance.checked(from, bytes);
        instance.checked(to, bytes);
        charge(instance, bytes / luaPrice.bytesPerUnit);
        instance.bytes.copyWithin(to, from, from + bytes);
      },
      _emscripten_throw_longjmp(): void {
        // The meter calls this function, too.
        const { fuel, depth } = instance.api;
        if (fuel.value < 0) {
          instance.refuel(fuel.value);
          return;
        }
        if (depth.value > depthMax) throw new ScriptStopped("depth");
        charge(instance, luaPrice.longJump);
        throw longJump;
      },
      /** Calls a function that may exit through `longjmp`. */
      invoke_vii(index: number, one: number, other: number): void {
        const { api } = instance;
        const stack = api.stackSave();
        const calls = api.depth.value;
        api.depth.value = calls + protectedDepth;
        try {
          functions[index] ??= api.__indirect_function_table.get(index);
          functions[index](one, other);
        } catch (error) {
          if (error !== longJump) throw error;
          api.stackRestore(stack);
          api.setThrew(1, 0);
        }
        api.depth.value = calls;
      },
    },
    wasi_snapshot_preview1: {
      ...failing("fd_write", "fd_read", "fd_close", "fd_seek"),
      environ_sizes_get: nothing,
      environ_get: nothing,
    },
  };
}
