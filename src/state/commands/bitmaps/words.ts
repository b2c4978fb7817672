/**
 * Bitwise operations on byte strings, a word at a time. V8 compiles the operators on a
 * `BigInt64Array` to single 64-bit instructions, without allocating. A value may start at any
 * address, so long strings are copied in pieces to an aligned block.
 * @module
 */

/** "clear" removes the bits that are set in the source. */
export type Merge = "and" | "or" | "xor" | "clear";

const blockBytes = 16 * 1024;
/** The loops over a block take this many bytes at a time. */
const stepBytes = 32;
/** Shorter strings are processed byte by byte, because creating views costs more. */
const shortBytes = 128;

const longs = new BigInt64Array(blockBytes / 8);
const words = new Int32Array(longs.buffer);
const bytes = new Uint8Array(longs.buffer);

function mergeShort(op: Merge, target: Uint8Array, source: Uint8Array, from: number, to: number) {
  if (op === "and") for (let n = from; n < to; n++) target[n] &= source[n];
  else if (op === "or") for (let n = from; n < to; n++) target[n] |= source[n];
  else if (op === "clear") for (let n = from; n < to; n++) target[n] &= ~source[n];
  else for (let n = from; n < to; n++) target[n] ^= source[n];
}

/** Combines all of `target` with the start of the block, one step per iteration. */
function mergeBlock(op: Merge, target: BigInt64Array): void {
  const count = target.length;
  if (op === "clear") for (let n = 0; n < count; n++) longs[n] ^= -1n;
  if (op === "or")
    for (let n = 0; n < count; n += 4) {
      target[n] |= longs[n];
      target[n + 1] |= longs[n + 1];
      target[n + 2] |= longs[n + 2];
      target[n + 3] |= longs[n + 3];
    }
  else if (op === "xor")
    for (let n = 0; n < count; n += 4) {
      target[n] ^= longs[n];
      target[n + 1] ^= longs[n + 1];
      target[n + 2] ^= longs[n + 2];
      target[n + 3] ^= longs[n + 3];
    }
  else
    for (let n = 0; n < count; n += 4) {
      target[n] &= longs[n];
      target[n + 1] &= longs[n + 1];
      target[n + 2] &= longs[n + 2];
      target[n + 3] &= longs[n + 3];
    }
}

/** The number of leading bytes of a string that are processed in blocks. */
const blockedBytes = (length: number): number =>
  length < shortBytes ? 0 : length - (length % stepBytes);

/** Combines `length` bytes of `result` with those of `source`. */
export function mergeBytes(
  op: Merge,
  result: Uint8Array,
  source: Uint8Array,
  length: number,
): void {
  const whole = result.byteOffset % 8 === 0 ? blockedBytes(length) : 0;
  for (let at = 0; at < whole; at += blockBytes) {
    const count = Math.min(blockBytes, whole - at);
    bytes.set(source.subarray(at, at + count));
    mergeBlock(op, new BigInt64Array(result.buffer, result.byteOffset + at, count / 8));
  }
  mergeShort(op, result, source, whole, length);
}

/** Inverts every bit. `result` must be 8-byte aligned. */
export function invertBytes(result: Uint8Array): void {
  const whole = result.length >>> 3;
  const target = new BigInt64Array(result.buffer, result.byteOffset, whole);
  for (let n = 0; n < whole; n++) target[n] ^= -1n;
  for (let n = whole * 8; n < result.length; n++) result[n] = ~result[n];
}

/** Counts the set bits of a 32-bit word (Hacker's Delight, section 5-1). */
export function onesOf(word: number): number {
  const pairs = (word - ((word >>> 1) & 0x5555_5555)) | 0;
  const nibbles = (pairs & 0x3333_3333) + ((pairs >>> 2) & 0x3333_3333);
  return Math.imul((nibbles + (nibbles >>> 4)) & 0x0f0f_0f0f, 0x0101_0101) >>> 24;
}

/** In each position, the carry of the sum of three bits. */
const carryOf = (a: number, b: number, c: number): number => (a & b) | ((a ^ b) & c);

/**
 * Adds up the first `count` words of the block with carry-save adders, as Harley and Seal proposed.
 * Each bit position has its own counter, whose digits are `ones`, `twos` and `fours`. Only what
 * overflows these has to be counted, which is one word in eight.
 */
function countBlock(count: number): number {
  let ones = 0;
  let twos = 0;
  let fours = 0;
  let eights = 0;
  for (let n = 0; n < count; n += 8) {
    const first = carryOf(words[n], words[n + 1], ones);
    ones ^= words[n] ^ words[n + 1];
    const second = carryOf(words[n + 2], words[n + 3], ones);
    ones ^= words[n + 2] ^ words[n + 3];
    const third = carryOf(words[n + 4], words[n + 5], ones);
    ones ^= words[n + 4] ^ words[n + 5];
    const fourth = carryOf(words[n + 6], words[n + 7], ones);
    ones ^= words[n + 6] ^ words[n + 7];
    const early = carryOf(first, second, twos);
    twos ^= first ^ second;
    const late = carryOf(third, fourth, twos);
    twos ^= third ^ fourth;
    eights = (eights + onesOf(carryOf(early, late, fours))) | 0;
    fours ^= early ^ late;
  }
  return 8 * eights + 4 * onesOf(fours) + 2 * onesOf(twos) + onesOf(ones);
}

/** Counts the set bits of a string. */
export function countOnes(source: Buffer): number {
  const { length } = source;
  const whole = blockedBytes(length);
  let ones = 0;
  for (let at = 0; at < whole; at += blockBytes) {
    const count = Math.min(blockBytes, whole - at);
    bytes.set(source.subarray(at, at + count));
    ones += countBlock(count / 4);
  }
  let at = whole;
  for (; at + 4 <= length; at += 4) ones += onesOf(source.readInt32LE(at));
  for (; at < length; at++) ones += onesOf(source[at]);
  return ones;
}
