/**
 * Patches for the pinned Lua 5.1 binary (module.ts). Each one is code that the meter inserts after
 * an instruction, and is listed by the offset in the file at which that instruction ends.
 * `wasm-objdump -d` shows the offsets. The names are those of Lua's C source.
 * docs/development/recipes.md#a-change-to-lua explains how to add a patch or replace the binary.
 * @module
 */
import { op, signed } from "./meter.ts";

/**
 * The bit of a table's `marked` byte that makes it read-only. The garbage collector does not modify
 * it.
 */
export const readOnly = { offset: 5, bit: 0x80 } as const;
/**
 * The first free index in the module's table. Its function raises the error for a rejected write.
 */
export const refuseWritePlace = 177;
/** `LUAI_MAXCSTACK`: the maximum number of values that a C function can return. */
const resultsMax = 8000;

const local = (n: number): number[] => [op.localGet, n];
const constant = (value: number): number[] => [op.const, ...signed(value)];
const double = (value: number): number[] => [
  op.constDouble,
  ...new Uint8Array(Float64Array.of(value).buffer),
];

/** Raises an error if `table` evaluates to a read-only table. The thread is in variable 0. */
const checkWrite = (table: readonly number[]): number[] => [
  ...[...table, op.loadByte, 0, readOnly.offset, ...constant(readOnly.bit), op.and],
  ...[op.if, op.noResult, ...local(0), ...constant(refuseWritePlace), op.callIndirect, 0, 0],
  ...[op.drop, op.end],
];

/** Adds `numparams` of the prototype in variable 11. */
const addParameters = [...local(11), op.loadByte, 0, 73, op.add];

const code: readonly (readonly [offset: number, code: readonly number[]])[] = [
  // `luaD_precall` has read `maxstacksize`. That is not enough stack for a vararg function that has
  // more parameters than its caller passes (CVE-2014-5461).
  [0xadcc, addParameters],
  [0xaf1c, addParameters],
  // `luaB_unpack` has checked that the difference between its bounds, in variable 2, is not
  // negative. Adding 1 to the difference could still overflow (CVE-2025-46817).
  [0x6bdc, [...local(2), ...constant(resultsMax), op.below, op.and]],
  // `f_parser` compares the first byte of a source with that of compiled code, which Lua does not
  // verify (CVE-2015-4335). No byte equals 256, so every source goes to the parser.
  [0xbcf9, [op.drop, ...constant(256)]],
  // `luaH_set`, `luaH_setnum` and `lua_setmetatable` perform every change to a table
  // (CVE-2022-24735, CVE-2025-46818).
  [0x1db26, checkWrite(local(1))],
  [0x1db89, checkWrite(local(1))],
  [0x3d12, checkWrite([...local(2), op.load, 2, 0])],
  // `lua_tointeger` returns the minimum integer if variable 3 exceeds 32 bits. Redis uses 64 bits,
  // so `s:sub(1, 2^32)` is the whole string. One less than the smallest integer wraps around to the
  // largest.
  [
    0x249f,
    [
      ...[...local(3), ...double(0), op.greaterDouble],
      ...[...local(3), ...double(2 ** 63), op.lessDouble, op.and, op.subtract],
    ],
  ],
];

export const patches: ReadonlyMap<number, Uint8Array> = new Map(
  code.map(([offset, bytes]) => [offset, Uint8Array.from(bytes)]),
);
