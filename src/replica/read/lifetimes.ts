/**
 * The average time that is left for the keys with an expiry, for INFO keyspace. It is a moving
 * average over the keys that active expiry visits.
 * @module
 */

/** A key visited so many visits ago no longer counts much. */
const visitsMax = 4096;

export class Lifetimes {
  /** By keyspace id. */
  private readonly averages = new Map<number, { ms: number; visits: number }>();

  add(keyspace: number, leftMs: number): void {
    let average = this.averages.get(keyspace);
    if (average === undefined) {
      average = { ms: 0, visits: 0 };
      this.averages.set(keyspace, average);
    }
    average.visits = Math.min(average.visits + 1, visitsMax);
    average.ms += (leftMs - average.ms) / average.visits;
  }

  /** Whole milliseconds; 0 if no key was visited. */
  of(keyspace: number): number {
    return Math.round(this.averages.get(keyspace)?.ms ?? 0);
  }

  /** Forgets the keyspaces that no database uses any more. */
  keep(live: Uint32Array): void {
    if (this.averages.size <= live.length) return;
    for (const keyspace of this.averages.keys())
      if (!live.includes(keyspace)) this.averages.delete(keyspace);
  }
}
