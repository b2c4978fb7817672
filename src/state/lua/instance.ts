/**
 * One instance of the Lua module with its memory, and the functions that move values between
 * TypeScript and Lua's stack. Strings are latin1, one character per byte.
 *
 * Hazard: a Lua error unwinds the TypeScript functions above it like an exception. Code that calls
 * a function of `api` which may fail must not hold state that it still has to restore.
 *
 * Hazard: a bug in the interpreter would let a script change any byte of the memory. Every address
 * and length that comes from the module therefore passes through `checked`.
 * @module
 */

import { assert } from "../../base/assert.ts";
import { type LuaApi, luaType } from "./api.ts";
import { charge, depthMax, type Instance, importsFor, ScriptStopped } from "./imports.ts";
import { luaPrice } from "./prices.ts";
import { instantiate, type WasmModule } from "./webassembly.ts";

/** This class keeps its buffers in the unused end of the C stack. */
const scratchBytes = 1 << 20;
/** Amount of C stack that a leaf function may use without moving the stack pointer. */
const redZoneBytes = 128;
/** Shorter data is copied byte by byte, because a call into C++ costs more. */
const shortBytes = 128;
/** The equivalent threshold for strings, for which V8 creates a new string per character. */
const shortText = 24;
/** Offsets in the struct `lua_Debug`. */
const debugRecord = { what: 12, source: 16, line: 20 };
const capitalC = 67;
/** Accessing the module's counter costs more than a small amount of work does. */
const owedMax = 1000;
/** Fuel consumed between two calls to `watch`: about a millisecond of work, or 13 MB of copying. */
const watchedFuel = 200_000;

export class LuaInstance implements Instance {
  readonly api: LuaApi;
  /** The instance's entire memory, which is never relocated. */
  readonly bytes: Buffer;
  private readonly words: Int32Array;
  /** The main thread. */
  readonly main: number;
  /** The C stack grows from `stackBase` down to `stackEnd`. The heap begins at `stackBase`. */
  readonly stackBase: number;
  readonly stackEnd: number;
  /** Length of the string that was last located with `stringAt`, `checkString` or `located`. */
  length = 0;
  /** The longest string that a library may build in the current run. */
  collectedBytesMax = Number.POSITIVE_INFINITY;
  /** The memory that the libraries keep for such strings. */
  bufferBytes = 0;
  private readonly lengthAt: number;
  private readonly recordAt: number;
  private readonly scratch: number;
  /** Number of bytes of `scratch` used since the last `eraseStack`. */
  private scratchUsed = 0;
  private readonly names = new Map<string, number>();
  /** Fuel that `charge` has not yet deducted from the module's counter. */
  private owed = 0;
  /** Fuel that has not been passed to the module's counter yet. */
  private reserve = 0;
  private watcher: (() => void) | null = null;
  /**
   * Once set, no more names can be added, because a restored memory image would not contain them.
   */
  isComplete = false;

  constructor(module: WasmModule) {
    this.api = instantiate<LuaApi>(module, importsFor(this));
    const { api } = this;
    this.bytes = Buffer.from(api.memory.buffer);
    this.words = new Int32Array(api.memory.buffer);
    this.fuel = 2 ** 31 - 1;
    api.emscripten_stack_init();
    api.__wasm_call_ctors();
    this.stackBase = api.emscripten_stack_get_base();
    this.stackEnd = api.emscripten_stack_get_end();
    api.stackLow.value = this.stackBase;
    this.lengthAt = this.stackEnd + 64;
    this.recordAt = this.lengthAt + 64;
    this.scratch = this.lengthAt + 1024;
    this.main = api.luaL_newstate();
    this.name("nSl");
  }

  /** Zeroes all used bytes of the C stack, including this class's buffers. */
  eraseStack(): void {
    const { api, bytes, stackBase } = this;
    bytes.fill(0, Math.max(api.stackLow.value - redZoneBytes, 0), stackBase);
    bytes.fill(0, this.stackEnd, this.scratch + this.scratchUsed);
    api.stackLow.value = stackBase;
    this.scratchUsed = 0;
  }

  /** Address of a constant, zero-terminated string. */
  name(text: string): number {
    const known = this.names.get(text);
    if (known !== undefined) return known;
    assert(!this.isComplete, "a name that was not prepared");
    const at = this.api.malloc(text.length + 1);
    this.bytes.write(`${text}\0`, at, "latin1");
    this.names.set(text, at);
    return at;
  }

  /** Remaining fuel. */
  get fuel(): number {
    return Math.max(0, this.api.fuel.value + this.reserve - Math.ceil(this.owed));
  }
  set fuel(units: number) {
    this.owed = 0;
    this.reserve = 0;
    this.watcher = null;
    this.api.fuel.value = units;
  }

  /**
   * Calls `watcher` at fixed intervals of fuel, until `fuel` is set again.
   * @param watcher - May throw ScriptStopped. It must not call the module.
   */
  watch(watcher: () => void): void {
    this.watcher = watcher;
    this.fill(this.api.fuel.value);
  }

  refuel(left: number): void {
    this.fill(Math.max(left + this.reserve, -1));
    if (this.api.fuel.value < 0) throw new ScriptStopped("fuel");
    this.watcher?.();
  }

  private fill(units: number): void {
    const given = Math.min(units, watchedFuel);
    this.api.fuel.value = given;
    this.reserve = units - given;
  }

  /** Charges fuel for work done in TypeScript. @throws ScriptStopped */
  charge(units: number): void {
    this.owed += units;
    if (this.owed < owedMax) return;
    const { owed } = this;
    this.owed = 0;
    charge(this, owed);
  }

  /** Charges fuel for processing this many bytes. */
  chargeBytes(bytes: number): void {
    if (bytes >= luaPrice.bytesPerUnit) this.charge(bytes / luaPrice.bytesPerUnit);
  }

  /** Checks that this many more nested calls are allowed. @throws ScriptStopped */
  requireDepth(calls: number): void {
    if (this.api.depth.value + calls > depthMax) throw new ScriptStopped("depth");
  }

  /**
   * Counts nested TypeScript calls like Lua calls, because both use V8's stack. A Lua error resets
   * the count; otherwise `leave` must follow. @throws ScriptStopped
   */
  enter(calls = 1): void {
    const { depth } = this.api;
    depth.value += calls;
    if (depth.value > depthMax) throw new ScriptStopped("depth");
  }

  leave(calls = 1): void {
    this.api.depth.value -= calls;
  }

  /**
   * Returns `at` if `length` bytes at that address lie within the memory.
   * @throws ScriptStopped otherwise, with the same effect as an invalid access in the module.
   */
  checked(at: number, length: number): number {
    if (at >= 0 && length >= 0 && at + length <= this.bytes.length) return at;
    throw new ScriptStopped("crash");
  }

  /** Reads a signed 32-bit integer. @throws ScriptStopped */
  word(at: number): number {
    return this.words[this.checked(at, 4) >> 2];
  }

  /** Checks a string whose length is stored at `lengthAt`, and sets `length`. @returns `at`. */
  located(at: number, lengthAt: number): number {
    this.length = this.word(lengthAt);
    return this.checked(at, this.length);
  }

  /**
   * Returns the address of a string on the stack, or 0 for other types. A number is first converted
   * to a string.
   */
  stringAt(L: number, index: number): number {
    return this.located(this.api.lua_tolstring(L, index, this.lengthAt), this.lengthAt);
  }

  /** Address of a string argument. Raises a Lua error for other types. */
  checkString(L: number, index: number): number {
    return this.located(this.api.luaL_checklstring(L, index, this.lengthAt), this.lengthAt);
  }

  text(L: number, index: number): string | null {
    const at = this.stringAt(L, index);
    return at === 0 ? null : this.textAt(at, this.length);
  }

  /** The text before the first zero byte, which is all that C functions see. */
  textInC(L: number, index: number): string | null {
    return this.text(L, index)?.split("\0", 1)[0] ?? null;
  }

  textAt(at: number, length: number): string {
    this.chargeBytes(length);
    if (length > shortText) return this.bytes.toString("latin1", at, at + length);
    const { bytes } = this;
    let text = "";
    for (let n = at; n < at + length; n++) text += String.fromCharCode(bytes[n]);
    return text;
  }

  /** A zero-terminated constant in the C code. */
  constantAt(at: number): string {
    const length = this.bytes.indexOf(0, at) - at;
    return this.textAt(this.checked(at, length), length);
  }

  pushText(L: number, text: string): void {
    const { length } = text;
    const at = this.room(L, length);
    if (length <= shortBytes) {
      const { bytes } = this;
      for (let n = 0; n < length; n++) bytes[at + n] = text.charCodeAt(n);
    } else this.bytes.write(text, at, "latin1");
    this.pushFrom(L, at, length);
  }

  /** Pushes the bytes `buffer[start, end)` as a string. */
  pushBytes(L: number, buffer: Buffer, start: number, end: number): void {
    const length = end - start;
    const at = this.room(L, length);
    if (length <= shortBytes) {
      const { bytes } = this;
      for (let n = 0; n < length; n++) bytes[at + n] = buffer[start + n];
    } else buffer.copy(this.bytes, at, start, end);
    this.pushFrom(L, at, length);
  }

  /** Compiles a source and pushes the code or an error. @returns 0 on success. */
  compile(L: number, source: Buffer, name: number): number {
    const at = this.room(L, source.length);
    source.copy(this.bytes, at);
    const failed = this.api.luaL_loadbuffer(L, at, source.length, name);
    if (source.length > scratchBytes) this.api.lua_remove(L, -2);
    return failed;
  }

  /** Returns space for a string's bytes. A long string is allocated from Lua's own memory. */
  private room(L: number, length: number): number {
    this.chargeBytes(length);
    if (length > scratchBytes) return this.checked(this.api.lua_newuserdata(L, length), length);
    if (length > this.scratchUsed) this.scratchUsed = length;
    return this.scratch;
  }

  private pushFrom(L: number, at: number, length: number): void {
    this.api.lua_pushlstring(L, at, length);
    if (length > scratchBytes) this.api.lua_remove(L, -2);
  }

  /** Reads an argument as a C `int` on x86-64. Raises a Lua error if it is not a number. */
  checkInt(L: number, index: number): number {
    const value = Math.trunc(this.api.luaL_checknumber(L, index));
    if (value >= -(2 ** 31) && value < 2 ** 31) return value + 0;
    return Math.abs(value) < 2 ** 63 ? Number(BigInt.asIntN(32, BigInt(value))) : 0;
  }

  /**
   * Raises an error whose text begins with the position in the script.
   * @param level - 1 for the caller's position, 0 for the running function's.
   */
  raise(L: number, text: string, level = 1): never {
    const { api } = this;
    api.luaL_where(L, level);
    this.pushText(L, text);
    api.lua_concat(L, 2);
    return api.lua_error(L);
  }

  /** Raises the error for an invalid argument. */
  raiseArgument(L: number, index: number, text: string): never {
    this.pushText(L, text);
    return this.api.luaL_argerror(L, index, this.stringAt(L, -1));
  }

  /** Pushes a table with one field, as Redis represents errors and status replies. */
  pushField(L: number, field: "err" | "ok", text: string): void {
    this.api.lua_createtable(L, 0, 1);
    this.pushText(L, text);
    this.api.lua_setfield(L, -2, this.name(field));
  }

  /** Pushes a field of the table at a negative index. Does not invoke metamethods. */
  pushRaw(L: number, index: number, field: string): void {
    this.pushText(L, field);
    this.api.lua_rawget(L, index - 1);
  }

  /** Raises an error as `redis.call` does. */
  raiseReply(L: number, text: string): never {
    this.pushField(L, "err", text);
    return this.api.lua_error(L);
  }

  /** Formats a number with `%.14g`, as Lua does. */
  numberText(L: number, value: number): string {
    this.api.lua_pushnumber(L, value);
    const text = this.text(L, -1) as string;
    this.pop(L);
    return text;
  }

  isType(L: number, index: number, type: keyof typeof luaType): boolean {
    return this.api.lua_type(L, index) === luaType[type];
  }

  pop(L: number, count = 1): void {
    this.api.lua_settop(L, -count - 1);
  }

  /** The source and line of the innermost Lua function, or null if unknown. */
  position(L: number): { source: string; line: number } | null {
    const { api, recordAt } = this;
    const word = (offset: number): number => this.word(recordAt + offset);
    const find = (level: number): boolean =>
      api.lua_getstack(L, level, recordAt) !== 0 &&
      api.lua_getinfo(L, this.name("nSl"), recordAt) !== 0;
    let found = find(1);
    if (found && this.bytes[this.checked(word(debugRecord.what), 1)] === capitalC) found = find(2);
    if (!found) return null;
    return { source: this.constantAt(word(debugRecord.source)), line: word(debugRecord.line) };
  }
}
