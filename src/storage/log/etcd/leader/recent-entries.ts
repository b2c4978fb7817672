/**
 * Tracks which entries are recent. They are retained even when all live nodes have them, so that a
 * node that was briefly offline can catch up without a snapshot.
 * @module
 */

interface Sample {
  /** Index of the newest entry. */
  readonly index: number;
  /** Size of all entries that this leader has appended. */
  readonly bytes: number;
  readonly atMs: number;
}

export class RecentEntries {
  private readonly keptMs: number;
  private readonly keptBytes: number;
  private samples: Sample[] = [];

  /** An entry is recent for `keptMs`, or until `keptBytes` have followed it. */
  constructor(keptMs: number, keptBytes: number) {
    this.keptMs = keptMs;
    this.keptBytes = keptBytes;
  }

  /**
   * Call about once a second.
   * @returns the newest entry that is not recent; 0 if there is none.
   */
  note(now: Sample): number {
    this.samples.push(now);
    const isOld = ({ bytes, atMs }: Sample): boolean =>
      now.atMs - atMs >= this.keptMs || now.bytes - bytes >= this.keptBytes;
    const last = this.samples.findLastIndex(isOld);
    this.samples.splice(0, last);
    return last < 0 ? 0 : this.samples[0].index;
  }

  /** Another leader may have appended entries, so all of them count as recent. */
  reset(): void {
    this.samples = [];
  }
}
