/**
 * Copies of an instance's memory. Every run of a script starts from the same copy, so nothing that
 * an earlier script did can change its result: not the addresses of tables, which decide the order
 * of `pairs`, and not the time of garbage collections. All other memory is zero then, so even a bug
 * in the interpreter cannot reveal the data of an earlier script.
 * @module
 */
import type { LuaInstance } from "./instance.ts";

/** Address of the C library's heap-end variable in the pinned binary. */
const breakAt = 26556;
/** Start address of the static data. */
const dataStart = 1024;

export interface MemoryImage {
  readonly data: Buffer;
  readonly heap: Buffer;
  /** The fuel used to compile the source and to run a library's code. */
  readonly fuel: number;
}

/**
 * End of the heap. All memory beyond it is zero. An impossible value counts as a full memory, so
 * that the instance is replaced.
 */
export function heapEnd(lua: LuaInstance): number {
  const end = lua.word(breakAt);
  return end > lua.stackBase ? Math.min(end, lua.bytes.length) : lua.bytes.length;
}

export function takeImage(lua: LuaInstance, fuel = 0): MemoryImage {
  const { bytes } = lua;
  return {
    data: Buffer.from(bytes.subarray(dataStart, lua.stackEnd)),
    heap: Buffer.from(bytes.subarray(lua.stackBase, heapEnd(lua))),
    fuel,
  };
}

/** Also resets the state of a run that ended with an exception. Needs a few units of fuel. */
export function restoreImage(lua: LuaInstance, { data, heap }: MemoryImage): void {
  const { api, bytes, stackBase } = lua;
  const end = stackBase + heap.length;
  if (heapEnd(lua) > end) bytes.fill(0, end, heapEnd(lua));
  lua.eraseStack();
  data.copy(bytes, dataStart);
  heap.copy(bytes, stackBase);
  api.stackRestore(stackBase);
  api.setThrew(0, 0);
  api.depth.value = 0;
}

export const imageBytes = ({ data, heap }: MemoryImage): number => data.length + heap.length;
