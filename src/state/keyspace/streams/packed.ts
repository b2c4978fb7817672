/**
 * Sizes of values in the listpacks of Redis (listpack.c). Redis stores the entries of a stream in
 * listpacks of limited size. XTRIM with `~` removes only whole ones, so the sizes decide how many
 * entries remain.
 * @module
 */

/** The size of an empty listpack, in bytes. */
export const emptyPackBytes = 7;

/** Each element is followed by its size, encoded with 7 bits per byte. */
function withSize(bytes: number): number {
  let more = 1;
  for (const limit of [128, 16_384, 2_097_152, 268_435_456]) if (bytes >= limit) more++;
  return bytes + more;
}

/** The encoded size of a signed integer of at most 64 bits. */
export function packedInteger(value: number): number {
  if (value >= 0 && value < 128) return 2;
  if (value >= -4096 && value < 4096) return 3;
  if (value >= -(2 ** 15) && value < 2 ** 15) return 4;
  if (value >= -(2 ** 23) && value < 2 ** 23) return 5;
  return value >= -(2 ** 31) && value < 2 ** 31 ? 6 : 10;
}

/** The encoded size of a string. A string that is a canonical integer is stored as an integer. */
export function packedBytes(value: Buffer): number {
  const { length } = value;
  const first = value[0];
  if (length > 0 && length <= 20 && (first === 0x2d || (first >= 0x30 && first <= 0x39))) {
    const integer = length < 16 ? shortInteger(value) : longInteger(value.toString("latin1"));
    if (integer !== null) return packedInteger(integer);
  }
  if (length < 64) return withSize(1 + length);
  return withSize((length < 4096 ? 2 : 5) + length);
}

/** A canonical integer of at most 15 characters. */
function shortInteger(value: Buffer): number | null {
  const isNegative = value[0] === 0x2d;
  const start = isNegative ? 1 : 0;
  // Only the number 0 begins with 0, and it has no sign.
  if (start === value.length || (value[start] === 0x30 && value.length > 1)) return null;
  let integer = 0;
  for (let at = start; at < value.length; at++) {
    const digit = value[at] - 0x30;
    if (digit < 0 || digit > 9) return null;
    integer = integer * 10 + digit;
  }
  return isNegative ? -integer : integer;
}

/** A longer integer, which is rounded if it exceeds 2^53. */
function longInteger(text: string): number | null {
  if (!/^-?[1-9]\d{0,18}$/.test(text)) return null;
  const exact = BigInt(text);
  return BigInt.asIntN(64, exact) === exact ? Number(exact) : null;
}
