/**
 * Runs asynchronous operations one at a time, in the order in which they were submitted.
 * @module
 */

export class TurnQueue {
  private last: Promise<unknown> = Promise.resolve();

  /**
   * Runs `work` after all previously queued work, even if some of that failed, and resolves with
   * its result.
   */
  run<T>(work: () => Promise<T>): Promise<T> {
    const result = this.last.then(work);
    this.last = result.catch(() => {});
    return result;
  }
}
