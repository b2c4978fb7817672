/**
 * Counts the durations of a command with a relative error of 1 %, from 1 ns to 1 s. The buckets are
 * the same as in Redis: an HdrHistogram with two significant digits (https://hdrhistogram.org).
 * Each power of two from 128 ns on has 128 buckets of equal width.
 * @module
 */

const nsMax = 1_000_000_000;
const halfBits = 7;
const half = 1 << halfBits;
/** Number of powers of two needed to cover `nsMax` beyond the first 256 ns. */
const bucketCount = half * 24;
/** LATENCY HISTOGRAM reports the counts up to these bounds: 1024 ns, 2048 ns … */
const firstStepNs = 1024;

/** Exponent of the bucket width. */
function shiftOf(ns: number): number {
  return Math.max(0, 31 - halfBits - Math.clz32(ns));
}

function bucketOf(ns: number): number {
  const shift = shiftOf(ns);
  return shift * half + (ns >>> shift);
}

/** The largest duration in a bucket. */
function endOf(bucket: number): number {
  const shift = Math.max(0, (bucket >>> halfBits) - 1);
  return (bucket - shift * half + 1) * 2 ** shift - 1;
}

export class DurationHistogram {
  private readonly counts = new Float64Array(bucketCount);
  total = 0;

  /** @param times - Number of calls that this duration represents. */
  add(ns: number, times: number): void {
    const bucket = bucketOf(Math.min(Math.max(Math.round(ns), 1), nsMax));
    this.counts[bucket] += times;
    this.total += times;
  }

  /** The calls of `add` that reproduce this histogram. */
  rows(): [ns: number, times: number][] {
    const rows: [number, number][] = [];
    for (let bucket = 0; bucket < bucketCount; bucket++)
      if (this.counts[bucket] > 0) rows.push([endOf(bucket), this.counts[bucket]]);
    return rows;
  }

  /** Returns the given percentile of the durations, in ns. */
  at(percent: number): number {
    const wanted = Math.max(1, Math.floor((percent / 100) * this.total + 0.5));
    let seen = 0;
    for (let bucket = 0; bucket < bucketCount; bucket++) {
      seen += this.counts[bucket];
      if (seen >= wanted) return endOf(bucket);
    }
    return 0;
  }

  /** Cumulative counts by upper bound in µs, without duplicates. */
  steps(): [usec: number, calls: number][] {
    const found: [number, number][] = [];
    let bucket = 0;
    let seen = 0;
    for (let ns = firstStepNs; seen < this.total; ns *= 2) {
      const before = seen;
      const last = Math.min(bucketOf(ns), bucketCount - 1);
      for (; bucket <= last; bucket++) seen += this.counts[bucket];
      if (seen > before) found.push([Math.floor(endOf(bucket - 1) / 1000), seen]);
    }
    return found;
  }
}
