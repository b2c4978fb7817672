/**
 * Makes TypeScript functions callable from Lua. The Lua module's table accepts only WebAssembly
 * functions, so a small module imports ours and re-exports them.
 * @module
 */
import type { LuaApi } from "./api.ts";
import { unsigned } from "./meter.ts";
import { compile, instantiate, type WasmFunction } from "./webassembly.ts";

/**
 * A Lua C API function, which takes its arguments from the stack and returns the number of results.
 */
export type HostFunction = (L: number) => number;

const i32 = 0x7f;

const section = (id: number, content: readonly number[]): number[] => [
  id,
  ...unsigned(content.length),
  ...content,
];

/** Wraps the functions so that they can be stored in a WebAssembly table. */
function forTable(functions: readonly HostFunction[]): WasmFunction[] {
  const named = functions.map((_, n) => [String(n).length, ...Buffer.from(String(n))]);
  const count = unsigned(functions.length);
  const bytes = Buffer.from([
    ...[0, 0x61, 0x73, 0x6d, 1, 0, 0, 0],
    ...section(1, [1, 0x60, 1, i32, 1, i32]),
    ...section(2, [...count, ...named.flatMap((name) => [1, 0x66, ...name, 0, 0])]),
    ...section(7, [...count, ...named.flatMap((name, n) => [...name, 0, ...unsigned(n)])]),
  ]);
  const imports = { f: Object.fromEntries(functions.entries()) };
  const exports = instantiate<Record<number, WasmFunction>>(compile(bytes), imports);
  return functions.map((_, n) => exports[n]);
}

/** Adds functions to the module's table. @returns the index of the first one. */
export function addFunctions(api: LuaApi, functions: readonly HostFunction[]): number {
  const table = api.__indirect_function_table;
  const first = table.grow(functions.length);
  for (const [n, code] of forTable(functions).entries()) table.set(first + n, code);
  return first;
}
