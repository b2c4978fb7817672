/**
 * Counts the records of evicted keys until a flush removes them from the store's own count.
 * Otherwise, each round of eviction would make up for the same excess again.
 * @module
 */

export class EvictedRecords {
  count = 0;
  /** `index` is an entry after which the round's keys are deleted, or null if it is pending. */
  private readonly rounds: { index: number | null; readonly count: number }[] = [];

  proposed(count: number): void {
    this.rounds.push({ index: null, count });
    this.count += count;
  }

  /** Call while no eviction is pending. */
  applied(appliedIndex: number): void {
    const { rounds } = this;
    for (let n = rounds.length - 1; n >= 0 && rounds[n].index === null; n--)
      rounds[n].index = appliedIndex;
  }

  flushed(durableIndex: number): void {
    const { rounds } = this;
    while (rounds.length > 0 && (rounds[0].index ?? Infinity) <= durableIndex)
      this.count -= rounds.shift()?.count ?? 0;
  }
}
