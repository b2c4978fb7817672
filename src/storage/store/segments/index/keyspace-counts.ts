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
  /** The number of those records. */
  puts: number;
  /** Slots that were removed after the keyspace was dropped. */
  swept: number;
}

function noCounts(): KeyspaceCount {
  return { live: 0, records: 0, expiring: 0, bytes: 0, puts: 0, swept: 0 };
}

export class KeyspaceCounts {
  /** Dropped keyspaces that may still have slots or records. */
  readonly dropped = new Set<number>();
  /** True while the index may still hold slots of dropped keyspaces. */
  sweeping = false;
  private readonly counts = new Map<number, KeyspaceCount>();
  private lastId = -1;
  private last = noCounts();

  of(keyspace: number): KeyspaceCount {
    if (keyspace === this.lastId) return this.last;
    let counts = this.counts.get(keyspace);
    if (counts === undefined) {
      counts = noCounts();
      this.counts.set(keyspace, counts);
    }
    this.lastId = keyspace;
    this.last = counts;
    return counts;
  }

  /** Counts a change of a key's newest record. A size of 0 stands for a tombstone or no record. */
  replacePut(keyspace: number, bytesBefore: number, bytesAfter: number): void {
    const counts = this.of(keyspace);
    counts.bytes += bytesAfter - bytesBefore;
    counts.puts += Number(bytesAfter > 0) - Number(bytesBefore > 0);
  }

  /** The number of existing keys and pages on disk, apart from those in some keyspaces. */
  puts(except: readonly number[] = []): number {
    let sum = 0;
    for (const [keyspace, { puts }] of this.counts)
      if (!this.dropped.has(keyspace) && !except.includes(keyspace)) sum += puts;
    return sum;
  }

  /** An upper bound for the removed slots that a restart would create again from their records. */
  get sweptOnDisk(): number {
    let sum = 0;
    for (const keyspace of this.dropped) {
      const { swept, records } = this.of(keyspace);
      sum += Math.min(swept, records);
    }
    return sum;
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

  withRecords(): number[] {
    return [...this.counts.keys()].filter((keyspace) => this.records(keyspace) > 0);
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
