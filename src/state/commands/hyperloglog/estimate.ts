/**
 * Estimates the cardinality from the registers, with the same floating-point steps as Redis 7.0,
 * because the result is stored in the value. Multiplication, division and square root are exact on
 * every CPU. Otmar Ertl, "New cardinality estimation algorithms for HyperLogLog sketches",
 * arXiv:1702.01284, algorithm 6.
 * @module
 */
import { registerBits, registerCount } from "./format.ts";

/** 1 / (2 ln 2). */
const alpha = 0.7213475204444817;
/** The greatest rank. */
const rankMax = 64 - registerBits + 1;
const int64Range = 2 ** 63;
/** Number of registers with each value. */
const counts = new Uint32Array(64);
/** The same for each byte of a word, so that equal neighbors do not wait for the same counter. */
const byByte = new Int32Array(4 * 64);

function countRanks(registers: Uint8Array): void {
  const words = new Int32Array(registers.buffer, registers.byteOffset, registerCount / 4);
  let zeros = 0;
  byByte.fill(0);
  for (let n = 0; n < registerCount / 4; n++) {
    const four = words[n];
    if (four === 0) {
      zeros += 4;
      continue;
    }
    byByte[four & 63]++;
    byByte[64 + ((four >> 8) & 63)]++;
    byByte[128 + ((four >> 16) & 63)]++;
    byByte[192 + ((four >> 24) & 63)]++;
  }
  for (let rank = 0; rank < 64; rank++)
    counts[rank] = byByte[rank] + byByte[64 + rank] + byByte[128 + rank] + byByte[192 + rank];
  counts[0] += zeros;
}

function sigma(share: number): number {
  if (share === 1) return Number.POSITIVE_INFINITY;
  let power = share;
  let factor = 1;
  let sum = share;
  for (let before = Number.NaN; before !== sum;) {
    power *= power;
    before = sum;
    sum += power * factor;
    factor += factor;
  }
  return sum;
}

function tau(share: number): number {
  if (share === 0 || share === 1) return 0;
  let root = share;
  let factor = 1;
  let sum = 1 - share;
  for (let before = Number.NaN; before !== sum;) {
    root = Math.sqrt(root);
    before = sum;
    factor *= 0.5;
    sum -= (1 - root) * (1 - root) * factor;
  }
  return sum / 3;
}

/**
 * @returns the estimate; -2^63 if it has more than 63 bits, as in Redis. No real set produces that,
 *   but a client can write such registers.
 */
export function estimate(registers: Uint8Array): bigint {
  countRanks(registers);
  const all = registerCount;
  let sum = all * tau((all - counts[rankMax]) / all);
  for (let rank = rankMax - 1; rank >= 1; rank--) sum = (sum + counts[rank]) * 0.5;
  sum += all * sigma(counts[0] / all);
  const result = Math.round((alpha * all * all) / sum);
  return BigInt(result < int64Range ? result : -int64Range);
}
