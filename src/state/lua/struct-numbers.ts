/**
 * Converts between Lua's numbers and the bytes of the `struct` library. Every number passes through
 * a little-endian staging area, so the conversions need not know the byte order, and an integer of
 * any size is a 64-bit one that was cut off or extended with zeros.
 * @module
 */
import type { ByteCollector } from "./byte-collector.ts";
import type { StructFormat } from "./struct-format.ts";

/** A numeric option: `f`, `d`, or an integer, which is signed if its letter is in lower case. */
type NumberOption = Pick<StructFormat, "option" | "size" | "isLittle">;

const stagedBytes = 8;
const staged = Buffer.alloc(stagedBytes);

/** The bits of a NaN depend on the CPU, so those of x86-64 are written everywhere. */
const nanBits = { f: 0xffc0_0000n, d: 0xfff8n << 48n };

/** Truncates a number to 64 bits. Outside their range, the results are those of Redis on x86-64. */
function integerBits(value: number): bigint {
  if (value >= 2 ** 64) return 0n;
  return value >= -(2 ** 63) ? BigInt.asUintN(64, BigInt(Math.trunc(value))) : 1n << 63n;
}

/** The offset of the byte with significance n, where 0 is the lowest. */
const placeOf = ({ size, isLittle }: NumberOption, n: number): number =>
  isLittle ? n : size - 1 - n;

export function writeNumber(out: ByteCollector, type: NumberOption, value: number): void {
  const { option, size } = type;
  if (option !== "f" && option !== "d") staged.writeBigUInt64LE(integerBits(value));
  else if (Number.isNaN(value)) staged.writeBigUInt64LE(nanBits[option]);
  else if (option === "f") staged.writeFloatLE(value);
  else staged.writeDoubleLE(value);
  out.need(size);
  for (let n = 0; n < size; n++)
    out.buffer[out.at + placeOf(type, n)] = n < stagedBytes ? staged[n] : 0;
  out.at += size;
}

/** Reads the number at `at`. Of an integer, the low 64 bits count, rounded to a double. */
export function readNumber(bytes: Buffer, at: number, type: NumberOption): number {
  const { option } = type;
  const size = Math.min(type.size, stagedBytes);
  for (let n = 0; n < size; n++) staged[n] = bytes[at + placeOf(type, n)];
  if (option === "f") return staged.readFloatLE();
  if (option === "d") return staged.readDoubleLE();
  const isNegative = option >= "a" && staged[size - 1] >= 0x80;
  for (let n = size; n < stagedBytes; n++) staged[n] = isNegative ? 0xff : 0;
  const high = isNegative ? staged.readInt32LE(4) : staged.readUInt32LE(4);
  return high * 2 ** 32 + staged.readUInt32LE();
}
