/**
 * Packed samples: `time u64 | value f64`, little-endian, in the order of time. The rows of a series
 * and Redis's uncompressed chunks both have this form.
 * @module
 */
import { wordsOf } from "../../../base/bytes.ts";
import { putTime, type Time, timeAt, timeMax } from "./time.ts";

export const sampleBytes = 16;
export const valueOffset = 8;

export interface Sample {
  readonly time: Time;
  readonly value: number;
}

/** Ends the visit by returning false. */
export type SampleVisitor = (time: Time, value: number) => unknown;

export const viewOf = (bytes: Buffer): DataView =>
  wordsOf(bytes) ?? new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

/** Like `timeAt`. For a few samples, this is cheaper than creating a view. */
export function timeIn(samples: Buffer, at: number): Time {
  const high = samples.readUInt32LE(at + 4);
  return high < 2 ** 21 ? high * 2 ** 32 + samples.readUInt32LE(at) : samples.readBigUInt64LE(at);
}

export const countOf = (samples: Buffer): number => samples.length / sampleBytes;

/** @param n - The position of the sample. -1 is the last one. */
export function sampleAt(samples: Buffer, n: number): Sample {
  const at = n < 0 ? samples.length - sampleBytes : n * sampleBytes;
  return { time: timeIn(samples, at), value: samples.readDoubleLE(at + valueOffset) };
}

/** Hazard: CPUs differ in the bits of a computed NaN, but replicas must store the same. */
export function putValue(view: DataView, at: number, value: number): void {
  if (Number.isNaN(value)) view.setBigUint64(at, 0x7ff8_0000_0000_0000n, true);
  else view.setFloat64(at, value, true);
}

/** The offset of the first sample at or after a time, or the length if there is none. */
export function offsetOf(samples: Buffer, time: Time): number {
  let at = samples.length;
  while (at > 0 && timeIn(samples, at - sampleBytes) >= time) at -= sampleBytes;
  return at;
}

const packed = Buffer.alloc(sampleBytes);
const packedView = viewOf(packed);

/** A copy in which the sample has been inserted, or has replaced one with the same time. */
export function withSample(samples: Buffer, time: Time, value: number): Buffer {
  const at = offsetOf(samples, time);
  const replaces = at < samples.length && timeIn(samples, at) === time;
  const copy = Buffer.allocUnsafe(samples.length + (replaces ? 0 : sampleBytes));
  copy.set(samples);
  if (!replaces) copy.copyWithin(at + sampleBytes, at, samples.length);
  putTime(packedView, 0, time);
  putValue(packedView, valueOffset, value);
  copy.set(packed, at);
  return copy;
}

/** True if untrusted samples have valid times, which ascend and are all later than `after`. */
export function areOrdered(samples: Buffer, after: Time): boolean {
  if (samples.length % sampleBytes !== 0) return false;
  const view = viewOf(samples);
  let previous = after;
  for (let at = 0; at < samples.length; at += sampleBytes) {
    const time = timeAt(view, at);
    if (time <= previous) return false;
    previous = time;
  }
  return previous <= timeMax;
}
