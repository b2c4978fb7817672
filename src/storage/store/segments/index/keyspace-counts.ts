/**
 * Counts per keyspace id. They are updated with every change, so DBSIZE is O(1).
 * @module
 */

interface KeyspaceCount {
  /** Roots that exist: on disk and not deleted, or marked as pending. */
  live: number;
  /** Records on disk, including dead ones. 0 means that nothing is left of the keyspace. */
  records: number;
  /** Slots whose newest record on disk has an expiry. */
  expiring: number;
  /** Bytes of the newest records of keys and pages, without tombstones. */
  bytes: number;
}

export class KeyspaceCounts {
  /** Dropped keyspaces that may still have slots or records. */
  readonly dropped = new Set<number>();
  /** True while the index may still hold slots of dropped keyspaces. */
  sweeping = false;
  private readonly counts = new Map<number, KeyspaceCount>();
  private lastId = -1;
  private last: KeyspaceCount = { live: 0, records: 0, expiring: 0, bytes: 0 };

  of(keyspace: number): KeyspaceCount {
    if (keyspace === this.lastId) return this.last;
    let counts = this.counts.get(keyspace);
    if (counts === undefined) {
      counts = { live: 0, records: 0, expiring: 0, bytes: 0 };
      this.counts.set(keyspace, counts);
    }
    this.lastId = keyspace;
    this.last = counts;
    return counts;
  }

  live(keyspace: number): number {
    return this.dropped.has(keyspace) ? 0 : (this.counts.get(keyspace)?.live ?? 0);
  }

  expiring(keyspace: number): number {
    return this.dropped.has(keyspace) ? 0 : (this.counts.get(keyspace)?.expiring ?? 0);
  }

  bytes(keyspace: number): number {
    return this.dropped.has(keyspace) ? 0 : (this.counts.get(keyspace)?.bytes ?? 0);
  }

  records(keyspace: number): number {
    return this.counts.get(keyspace)?.records ?? 0;
  }

  /** Forgets a dropped keyspace if none of its slots and records is left. */
  forget(keyspace: number): void {
    const { live, records, expiring } = this.of(keyspace);
    if (this.sweeping || live !== 0 || records !== 0 || expiring !== 0) return;
    this.dropped.delete(keyspace);
    this.counts.delete(keyspace);
    this.lastId = -1;
  }
}
