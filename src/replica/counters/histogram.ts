/**
 * A histogram of durations. It is cheap enough to be always enabled.
 * @module
 */

/** Upper bounds of the buckets, in seconds. The last bucket is unbounded. */
export const durationBounds: readonly number[] = [
  0.00005, 0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5,
  10,
];
const boundsMs = durationBounds.map((seconds) => seconds * 1000);

export class Histogram {
  /** Count per bucket (not cumulative), with one more bucket than there are limits. */
  readonly counts = new Float64Array(boundsMs.length + 1);
  count = 0;
  sumMs = 0;

  /** Records `many` observations of `ms` milliseconds each. */
  add(ms: number, many: number): void {
    let at = 0;
    while (at < boundsMs.length && ms > boundsMs[at]) at++;
    this.counts[at] = this.counts[at] + many;
    this.count += many;
    this.sumMs += ms * many;
  }
}
