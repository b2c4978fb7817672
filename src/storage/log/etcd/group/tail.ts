/**
 * Tracks where the group's log in etcd begins and ends. Several appends are in flight at once, and
 * etcd may commit a later one first. The log therefore ends before the first gap: an entry after it
 * was not acknowledged, and the next leader may delete it.
 * @module
 */

/** An entry's key without its value. */
interface EntryKey {
  readonly index: number;
  /** The revision that wrote it. */
  readonly revision: number;
}

export interface KnownEntry extends EntryKey {
  /** null if it must be read from etcd. */
  readonly value: Buffer | null;
}

/** Maximum total size of the values that are cached for entries not yet read. */
const keptBytesMax = 32 << 20;

export class LogTail {
  /** Index of the oldest entry; 1 if there is none, because truncation keeps the newest. */
  first = 1;
  /** Index of the last entry before the first gap. */
  last = 0;
  lastRevision = 0;
  /** The newest entry that this process has delivered or appended. */
  held: EntryKey = { index: 0, revision: 0 };
  /** Changes if the log may no longer continue the entries that this node has seen. */
  generation = 0;
  /** While this node is the leader, only its own appends advance the end of the log. */
  owned = false;
  /** Entries after a gap. */
  private readonly ahead = new Map<number, KnownEntry>();
  /** Entries up to `last` that the watch delivered, in order. */
  private readonly unread = new Map<number, KnownEntry>();
  private keptBytes = 0;

  /** True if there are entries after a gap. */
  get hasGap(): boolean {
    return this.ahead.size > 0;
  }

  /**
   * Applies the result of a read.
   * @param first - The oldest entry; 0 if the log is empty.
   * @param end - The tail of the log, starting at an entry that is not after a gap.
   * @param continues - True if the entry at `last` is still the same.
   */
  load(first: number, end: readonly EntryKey[], continues: boolean): void {
    if (!this.owned) {
      this.ahead.clear();
      if (!continues) {
        this.generation++;
        this.clearUnread();
        this.last = 0;
        this.lastRevision = 0;
      }
      this.last = Math.max(this.last, (end[0]?.index ?? 1) - 1);
      for (const entry of end)
        if (entry.index > this.last) this.ahead.set(entry.index, { ...entry, value: null });
      this.advance();
    }
    this.first = Math.max(1, first);
  }

  /**
   * Adds a new entry.
   * @returns false if the index was already in use, which means that the log was replaced.
   */
  added(entry: KnownEntry): boolean {
    if (this.owned) return true;
    if (entry.index <= this.last) return entry.revision <= this.lastRevision;
    this.ahead.set(entry.index, entry);
    this.advance();
    return true;
  }

  /**
   * Records that an entry has been deleted from etcd.
   * @returns false if the log must have been replaced: this node is not the leader, and the deleted
   *   entry was the newest one, which truncation always keeps.
   */
  removed(index: number): boolean {
    if (index > this.last) this.ahead.delete(index);
    else this.first = Math.max(this.first, index + 1);
    return index !== this.last || this.owned;
  }

  /** A term started at this revision, and its leader deletes older entries that follow a gap. */
  termBegan(revision: number): void {
    for (const { index, revision: written } of this.ahead.values())
      if (written < revision) this.ahead.delete(index);
  }

  /** Records that one of this node's appends was acknowledged. */
  acknowledged(index: number, revision: number): void {
    this.last = index;
    this.lastRevision = revision;
    this.held = { index, revision };
  }

  private advance(): void {
    for (;;) {
      const next = this.ahead.get(this.last + 1);
      if (next === undefined) return;
      this.ahead.delete(next.index);
      this.last = next.index;
      this.lastRevision = next.revision;
      const bytes = next.value?.length ?? 0;
      if (bytes === 0 || this.keptBytes + bytes > keptBytesMax) continue;
      this.unread.set(next.index, next);
      this.keptBytes += bytes;
    }
  }

  /** Returns an entry that the watch delivered, and evicts it along with all earlier ones. */
  take(index: number): KnownEntry | null {
    const found = this.unread.get(index) ?? null;
    for (const entry of this.unread.values()) {
      if (entry.index > index) break;
      this.unread.delete(entry.index);
      this.keptBytes -= entry.value?.length ?? 0;
    }
    return found;
  }

  clearUnread(): void {
    this.unread.clear();
    this.keptBytes = 0;
  }
}
