/**
 * Reads and writes integers of 1 to 64 bits at any bit position of a string, for BITFIELD, and
 * handles overflow.
 * @module
 */
export type Overflow = "wrap" | "sat" | "fail";

export interface FieldType {
  readonly signed: boolean;
  /** 1..64 signed, 1..63 unsigned. */
  readonly bits: number;
}

/** Reads a field. Bytes beyond the end of the string count as zero. */
export function readField(bytes: Uint8Array, offset: number, type: FieldType): bigint {
  const firstByte = Math.floor(offset / 8);
  const lastByte = Math.floor((offset + type.bits - 1) / 8);
  let value = 0n;
  for (let at = firstByte; at <= lastByte; at++) value = (value << 8n) | BigInt(bytes[at] ?? 0);
  value >>= BigInt(7 - ((offset + type.bits - 1) % 8));
  return type.signed ? BigInt.asIntN(type.bits, value) : BigInt.asUintN(type.bits, value);
}

/** Writes the low bits of `value`. The string must be long enough. */
export function writeField(
  bytes: Uint8Array,
  offset: number,
  type: FieldType,
  value: bigint,
): void {
  let rest = BigInt.asUintN(type.bits, value);
  for (let bit = offset + type.bits - 1; bit >= offset; bit--) {
    const at = Math.floor(bit / 8);
    const mask = 0x80 >> (bit % 8);
    const byte = bytes[at];
    bytes[at] = (rest & 1n) === 1n ? byte | mask : byte & ~mask;
    rest >>= 1n;
  }
}

/**
 * The content of a field that is to hold `value + increment`. A sum outside the field's range keeps
 * its low bits (`wrap`), becomes the nearer end of the range (`sat`), or gives null (`fail`).
 *
 * As in Redis, some negative values of SET count as too high: all of them in an unsigned field, and
 * in a signed field those that are 2^63 or more below its maximum.
 * @param value - Any int64 if `increment` is 0, and otherwise within the range.
 */
export function fitField(
  { signed, bits }: FieldType,
  value: bigint,
  increment: bigint,
  overflow: Overflow,
): bigint | null {
  const sum = value + increment;
  const wrapped = signed ? BigInt.asIntN(bits, sum) : BigInt.asUintN(bits, sum);
  if (wrapped === sum || overflow === "wrap") return wrapped;
  if (overflow === "fail") return null;
  const max = (1n << BigInt(signed ? bits - 1 : bits)) - 1n;
  const min = signed ? -max - 1n : 0n;
  const countsAsHigh = value < min && (!signed || max - value >= 2n ** 63n);
  return sum > max || countsAsHigh ? max : min;
}
