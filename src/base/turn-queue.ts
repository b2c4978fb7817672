/**
 * Runs asynchronous operations one at a time, in the order in which they were submitted.
 * @module
 */

export class TurnQueue {
  private last: Promise<unknown> = Promise.resolve();

  /** Runs `work` after all earlier work, even if some of it failed. Resolves with its result. */
  run<T>(work: () => Promise<T>): Promise<T> {
    const result = this.last.then(work);
    this.last = result.catch(() => {});
    return result;
  }
}
