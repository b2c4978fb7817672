/**
 * Reads the registers of a HyperLogLog in both encodings into one byte each, and packs them again.
 * @module
 */
import { corrupted, dense, encodingAt, headerBytes, registerCount } from "./format.ts";

/**
 * Units to raise `count` registers. In the sparse encoding, each one scans the runs before it.
 * @param sparseLimit - Length at which the encoding becomes dense.
 */
export function raisingUnits(value: Uint8Array | null, count: number, sparseLimit: number): number {
  const length = value?.length ?? 0;
  const copying = length / 16 + count * 20;
  if (value?.[encodingAt] === dense) return copying;
  const longest = Math.max(length, Math.min(length + 3 * count, sparseLimit));
  return copying + (count * Math.min(longest, 2 * registerCount)) / 4;
}

export const isValueRun = (first: number): boolean => first >= 0x80;
/** The value of the registers of a run that starts with this byte. */
export const valueOfRun = (first: number): number => (first < 0x80 ? 0 : ((first >> 2) & 31) + 1);
export const bytesOfRun = (first: number): number => (first >> 6 === 1 ? 2 : 1);

/** Number of registers in the run at `at`. A missing second byte counts as 0. */
export function lengthOfRun(value: Uint8Array, at: number, end: number): number {
  const first = value[at];
  if (first >= 0x80) return (first & 3) + 1;
  if (first < 0x40) return first + 1;
  return (((first & 63) << 8) | (at + 1 < end ? value[at + 1] : 0)) + 1;
}

/**
 * Sets each of the `registers` to the maximum of itself and the value's corresponding register.
 * @param end - Length of the value in the buffer.
 * @throws CommandError INVALIDOBJ if the sparse encoding does not have all registers.
 */
export function mergeRegisters(value: Uint8Array, end: number, registers: Uint8Array): void {
  if (value[encodingAt] === dense) {
    mergeDense(value, registers);
    return;
  }
  let register = 0;
  for (let at = headerBytes; at < end; at += bytesOfRun(value[at])) {
    const next = register + lengthOfRun(value, at, end);
    if (next > registerCount) throw corrupted();
    const rank = valueOfRun(value[at]);
    if (rank === 0) register = next;
    for (; register < next; register++) if (rank > registers[register]) registers[register] = rank;
  }
  if (register !== registerCount) throw corrupted();
}

/**
 * All registers of a value, one byte each.
 * @param end - Length of the value in the buffer.
 * @throws CommandError INVALIDOBJ.
 */
export function registersOf(value: Uint8Array, end = value.length): Uint8Array {
  const registers = new Uint8Array(registerCount);
  mergeRegisters(value, end, registers);
  return registers;
}

/** The highest bit of each byte, which no register uses. */
const guards = 0x8080_8080 | 0;

const viewOf = (bytes: Uint8Array): DataView =>
  new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

/** Merges four registers at a time, and without a branch, which the CPU could not predict. */
function mergeDense(value: Uint8Array, registers: Uint8Array): void {
  const packed = viewOf(value);
  const merged = viewOf(registers);
  // Three bytes hold four registers. The word starts a byte early, to stay within the value.
  for (let n = 0, at = headerBytes - 1; n < registerCount; n += 4, at += 3) {
    const four = packed.getInt32(at, true);
    const ranks =
      ((four >> 8) & 0x3f) |
      ((four >> 6) & 0x3f00) |
      ((four >> 4) & 0x3f_0000) |
      ((four >> 2) & 0x3f00_0000);
    const old = merged.getInt32(n, true);
    // Each byte keeps its guard if its rank is at least the old one, and then holds the difference.
    const differences = ((ranks | guards) - old) | 0;
    const kept = (differences & guards) >>> 7;
    merged.setInt32(n, (old + (differences & Math.imul(kept, 0x7f))) | 0, true);
  }
}

/** Writes the dense encoding of the registers after the header. */
export function packRegisters(registers: Uint8Array, value: Uint8Array): void {
  const unpacked = viewOf(registers);
  const packed = viewOf(value);
  for (let n = 0, at = headerBytes; n < registerCount; n += 4, at += 3) {
    const ranks = unpacked.getInt32(n, true);
    const low = (ranks & 0x3f) | ((ranks >> 2) & 0xfc0);
    const four = low | ((ranks >> 4) & 0x3_f000) | ((ranks >> 6) & 0xfc_0000);
    packed.setUint16(at, four, true);
    packed.setUint8(at + 2, four >> 16);
  }
}
