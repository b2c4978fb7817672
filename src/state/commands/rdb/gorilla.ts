/**
 * The compressed chunks of a time series in RDB data. The encoding is a variant of the one in
 * Pelkonen et al., "Gorilla: A Fast, Scalable, In-Memory Time Series Database" (2015), with the
 * lowest bit first. After the first sample, each has two parts:
 *
 * - Up to six ones, ended by a zero unless there are six, select the width of a signed change of
 *   the interval between samples.
 * - `0` repeats the value. `10` is followed by the bits in which the value differs, within the same
 *   window as before. `11` first gives the window's leading zeros (5 bits) and its length less one
 *   (6 bits).
 * @module
 */
import { InvalidSeries } from "../timeseries/rule.ts";
import { sampleBytes, valueOffset, viewOf } from "../timeseries/samples.ts";
import { minus, plus, putTime, type Time, timeAt, timeMax, timeOf } from "../timeseries/time.ts";

const changeWidths = [0, 5, 8, 11, 15, 32, 64];
/** The bits that state a new window. */
const windowBits = 11;
/** The longest encoding of a sample, rounded up. */
const sampleBytesMax = 19;
const invalid = (): InvalidSeries => new InvalidSeries("a time series with an invalid chunk");

class Bits {
  readonly bytes: Buffer;
  at = 0;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
  }

  /** @param width - At most 32. */
  take(width: number): number {
    if (this.at + width > 8 * this.bytes.length) throw invalid();
    let value = 0;
    for (let done = 0; done < width;) {
      const offset = this.at % 8;
      const count = Math.min(8 - offset, width - done);
      value |= ((this.bytes[(this.at - offset) / 8] >> offset) & ((1 << count) - 1)) << done;
      done += count;
      this.at += count;
    }
    return value >>> 0;
  }

  /** Writes the lowest bits of a value into bytes that are zero. @param width - At most 32. */
  put(value: number, width: number): void {
    for (let done = 0; done < width;) {
      const offset = this.at % 8;
      const count = Math.min(8 - offset, width - done);
      this.bytes[(this.at - offset) / 8] |= ((value >>> done) & ((1 << count) - 1)) << offset;
      done += count;
      this.at += count;
    }
  }

  putChange(change: Time): void {
    const fits = (width: number): boolean =>
      width === 0 ? change === 0 : change >= -(2 ** (width - 1)) && change < 2 ** (width - 1);
    const ones = changeWidths.findIndex(fits);
    const width = changeWidths[ones];
    this.put(2 ** ones - 1, Math.min(ones + 1, changeWidths.length - 1));
    if (width <= 32) this.put(Number(change), width);
    else for (const shift of [0n, 32n]) this.put(Number((BigInt(change) >> shift) % 2n ** 32n), 32);
  }

  /** Reads a change of the interval. */
  change(): Time {
    let ones = 0;
    while (ones < changeWidths.length - 1 && this.take(1) === 1) ones++;
    const width = changeWidths[ones];
    if (width <= 32) return width === 0 ? 0 : (this.take(width) << (32 - width)) >> (32 - width);
    const low = BigInt(this.take(32));
    return timeOf(BigInt.asIntN(64, low | (BigInt(this.take(32)) << 32n)));
  }
}

/**
 * @param count - At least one. The caller must have checked that there is memory for it.
 * @param firstBits - The bits of the first value.
 * @returns packed samples, whose order has not been checked.
 * @throws InvalidSeries
 */
export function decodeChunk(
  bytes: Buffer,
  count: number,
  firstTime: Time,
  firstBits: Time,
): Buffer {
  const samples = Buffer.alloc(count * sampleBytes);
  const view = viewOf(samples);
  const bits = new Bits(bytes);
  putTime(view, 0, firstTime);
  putTime(view, valueOffset, firstBits);
  let low = view.getUint32(valueOffset, true);
  let high = view.getUint32(valueOffset + 4, true);
  let time = firstTime;
  let interval: Time = 0;
  // The window covers the bits [start, end) of the value.
  let start = 32;
  let end = 32;
  for (let at = sampleBytes; at < samples.length; at += sampleBytes) {
    interval = plus(interval, bits.change());
    time = plus(time, interval);
    if (time < 0 || time > timeMax) throw invalid();
    if (bits.take(1) === 1) {
      if (bits.take(1) === 1) {
        end = 64 - bits.take(5);
        start = end - (bits.take(6) + 1);
        if (start < 0) throw invalid();
      }
      // At most 31 leading zeros can be stated, so a window always reaches the high word.
      if (start < 32) low ^= bits.take(32 - start) << start;
      high ^= bits.take(end - Math.max(start, 32)) << Math.max(start - 32, 0);
    }
    putTime(view, at, time);
    view.setInt32(at + valueOffset, low, true);
    view.setInt32(at + valueOffset + 4, high, true);
  }
  return samples;
}

const trailingZeros = (word: number): number => (word === 0 ? 32 : 31 - Math.clz32(word & -word));

/**
 * @param samples - Packed, and possibly none.
 * @param bytesMin - The least size of the chunk.
 * @returns the bytes, and the numbers that precede them. With those, Redis can add further samples.
 */
export function encodeCompressed(samples: Buffer, bytesMin: number) {
  const view = viewOf(samples.length > 0 ? samples : Buffer.alloc(sampleBytes));
  const count = samples.length / sampleBytes;
  const bits = new Bits(Buffer.alloc(count * sampleBytesMax + bytesMin));
  let interval: Time = 0;
  let start = 32;
  let end = 32;
  for (let at = sampleBytes; at < samples.length; at += sampleBytes) {
    const next = minus(timeAt(view, at), timeAt(view, at - sampleBytes));
    bits.putChange(minus(next, interval));
    interval = next;
    const differenceAt = (word: number): number =>
      view.getInt32(at + word, true) ^ view.getInt32(at - sampleBytes + word, true);
    const low = differenceAt(valueOffset);
    const high = differenceAt(valueOffset + 4);
    bits.put(Number(low !== 0 || high !== 0), 1);
    if (low === 0 && high === 0) continue;
    const ownStart = low === 0 ? 32 + trailingZeros(high) : trailingZeros(low);
    const ownEnd = 64 - Math.min(31, Math.clz32(high));
    const isKept =
      ownStart >= start && ownEnd <= end && end - start < ownEnd - ownStart + windowBits;
    bits.put(Number(!isKept), 1);
    if (!isKept) {
      start = ownStart;
      end = ownEnd;
      bits.put(64 - end, 5);
      bits.put(end - start - 1, 6);
    }
    if (start < 32) bits.put(low >>> start, 32 - start);
    bits.put(high >>> Math.max(start - 32, 0), end - Math.max(start, 32));
  }
  // Redis reads and writes whole words of 64 bits.
  const bytes = bits.bytes.subarray(0, Math.max(bytesMin, 8 * (Math.floor(bits.at / 64) + 1)));
  const last = Math.max(0, samples.length - sampleBytes);
  const ends = [valueOffset, 0, last].map((at) => timeAt(view, at));
  const state = [interval, timeAt(view, last + valueOffset), 64 - end, start];
  return { bytes, numbers: [bytes.length, count, bits.at, ...ends, ...state] };
}
