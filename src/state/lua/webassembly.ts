/**
 * The WebAssembly types that this folder uses. TypeScript provides them only together with the
 * browser types.
 * @module
 */

export interface WasmMemory {
  readonly buffer: ArrayBuffer;
}

export interface WasmGlobal {
  value: number;
}

export type WasmFunction = (...args: number[]) => number;

export interface WasmTable {
  readonly length: number;
  get(index: number): WasmFunction;
  set(index: number, code: WasmFunction): void;
  /** @returns the previous length. */
  grow(count: number): number;
}

/** Compiled code. */
export type WasmModule = object;

interface WebAssembly {
  readonly Module: new (bytes: Uint8Array) => WasmModule;
  readonly RuntimeError: new () => Error;
  readonly Instance: new (module: WasmModule, imports: object) => { readonly exports: unknown };
}

const { WebAssembly } = globalThis as unknown as { readonly WebAssembly: WebAssembly };

/** True for an error that the code itself has caused, such as an invalid memory access. */
export function isTrap(error: unknown): boolean {
  return error instanceof WebAssembly.RuntimeError;
}

/** @throws CompileError for invalid code. */
export function compile(bytes: Uint8Array): WasmModule {
  return new WebAssembly.Module(bytes);
}

/** Creates an instance of the module. @returns its exports. */
export function instantiate<Exports>(module: WasmModule, imports: object): Exports {
  const { exports } = new WebAssembly.Instance(module, imports);
  // V8 keeps the exports in a hash table, but treats the fields of a prototype as constants.
  return Object.create({ ...(exports as object) });
}
