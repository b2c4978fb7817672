/**
 * Copies of an instance's memory. Every run of a script starts from the same copy, so nothing that
 * an earlier script did can change its result: not the addresses of tables, which decide the order
 * of `pairs`, and not the time of garbage collections.
 * @module
 */
import type { LuaInstance } from "./instance.ts";

/** Address of the C library's variable for the end of the heap, in the pinned file. */
const breakAt = 26556;
/** Static data begins here. */
const dataStart = 1024;

export interface MemoryImage {
  readonly data: Buffer;
  readonly heap: Buffer;
  /** Fuel that it took to compile the source and to run the code of a library. */
  readonly fuel: number;
}

/** End of the heap. Memory behind it was never used, or contains data of earlier runs. */
export function heapEnd({ words }: LuaInstance): number {
  return words[breakAt >> 2];
}

export function takeImage(lua: LuaInstance, fuel = 0): MemoryImage {
  const { api, bytes } = lua;
  return {
    data: Buffer.from(bytes.subarray(dataStart, api.emscripten_stack_get_end())),
    heap: Buffer.from(bytes.subarray(api.emscripten_stack_get_base(), heapEnd(lua))),
    fuel,
  };
}

/** Also resets the state of a run that ended with an exception. */
export function restoreImage({ api, bytes }: LuaInstance, { data, heap }: MemoryImage): void {
  data.copy(bytes, dataStart);
  heap.copy(bytes, api.emscripten_stack_get_base());
  api.stackRestore(api.emscripten_stack_get_base());
  api.setThrew(0, 0);
  api.depth.value = 0;
}

export const imageBytes = ({ data, heap }: MemoryImage): number => data.length + heap.length;
