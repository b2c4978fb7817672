/**
 * Decides when the fast path is worth trying. A call that completes nothing costs about as much as
 * a short command, so a workload that the addon keeps refusing tries it only now and then.
 * @module
 */

const failuresMax = 4;
const skippedAfterFailures = 32;

export class Attempts {
  private failures = 0;
  private skipsLeft = 0;

  /** True if all recent attempts have failed. */
  get isFailing(): boolean {
    return this.failures >= failuresMax;
  }

  /** Counts one opportunity to use the fast path. @returns true if it should be attempted. */
  take(): boolean {
    if (this.skipsLeft === 0) return true;
    this.skipsLeft--;
    return false;
  }

  record(isSuccess: boolean): void {
    this.failures = isSuccess ? 0 : Math.min(this.failures + 1, failuresMax);
    if (this.isFailing) this.skipsLeft = skippedAfterFailures;
  }
}
