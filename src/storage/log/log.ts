/**
 * The write-ahead log: the total order of all writes of a group. An engine assigns an index to
 * every entry and makes it durable. It leaves checking who may write to the state machine.
 *
 * A group has one leader at a time. Only the leader appends, and it serves reads from memory. All
 * other nodes follow. The embedded engine has only one node, which always leads.
 * @module
 */
import type { LogIndex } from "../../base/brand.ts";

/** Called once per append, in order. On error, the index is 0. */
export type AppendDone = (error: Error | null, index: LogIndex) => void;

export interface LogEntry {
  readonly index: LogIndex;
  /** Valid until the next step of the iteration. The caller may change it. */
  readonly entry: Buffer;
  /** True if one server of a shared log has read it from its files, which have no checksums. */
  readonly isStored?: boolean;
}

/** An entry as one server of a shared log has stored it. */
export interface EntryCopy {
  readonly server: string;
  readonly entry: Buffer;
}

export interface ReplicatedLog {
  /** Index of the oldest entry kept; `last + 1` if there is none. 1 for a new log. */
  readonly first: LogIndex;
  /**
   * Index of the newest durable entry; 0 for a new log. Truncation and restarts do not reset it.
   */
  readonly last: LogIndex;
  /** Size of the kept entries on disk in bytes. */
  readonly bytes: number;
  /**
   * Starts writing. It first persists the entries that recovery found at the end of the log, after
   * which files may change. Until this call (or the first append or truncate, which call it) the
   * log only reads. Call after all startup checks, and before any recovered entry is acted upon.
   * @throws LOG_DISK_FULL (may be called again), LOG_WRITE_FAILED.
   */
  start(): Promise<void>;
  /**
   * Appends an entry. Indexes are contiguous, in the order of the calls. `done` runs once the entry
   * is durable, always in order, and never before `append` returns. Errors are passed to `done`:
   * LOG_BUSY, LOG_ENTRY_SIZE, LOG_DISK_FULL, LOG_WRITE_FAILED, LOG_CLOSED. If an entry fails, so do
   * all unfinished entries appended after it. If this node stops leading before the outcome is
   * known, `done` does not run, and `follow` shows whether the entry is in the log. The entry is
   * copied, unless it comes from `allocate`.
   * @param mayBeLost - A log that has `untilDurable` may call `done` before the entry is durable.
   */
  append(entry: Uint8Array, done: AppendDone, mayBeLost?: boolean): void;
  /**
   * Present only in a log that confirms entries early, whose `last` includes those entries.
   * Resolves when all entries confirmed so far are durable.
   * @throws LOG_DISK_FULL (they will be retried), LOG_WRITE_FAILED (they may be lost).
   */
  untilDurable?(): Promise<void>;
  /** False while confirmed entries are not durable. Absent without `untilDurable`. */
  readonly isDurable?: boolean;
  /** Receives each error that `untilDurable` would throw. */
  onWriteError?: (error: Error) => void;
  /**
   * Returns a buffer of `bytes` bytes for one entry. A view from its start can be appended without
   * a copy; the buffer then belongs to the log. Buffers that are never appended are garbage
   * collected.
   */
  allocate?(bytes: number): Buffer;
  /**
   * Iterates over the durable entries from `from` on, in order and without gaps. The log reads
   * further only when the caller requests the next entry. Until the iteration ends, truncation
   * keeps the entries that it has not reached.
   * @param to - The iteration ends after this entry, at most `last`. Without it, the iteration
   *   waits for new entries, and ends once this node leads and has received every entry. From then
   *   on only this node appends.
   * @throws LOG_TRUNCATED if `from` is below `first`; FILE_FRAME_DAMAGED.
   */
  follow(from: LogIndex, to?: LogIndex): AsyncGenerator<LogEntry>;
  /**
   * Reads an entry from each server in turn, because the one that `follow` has used may have
   * corrupted it. Absent if there is only one copy.
   * @param waitMs - How long to keep asking a server that does not answer, while others do.
   * @throws LOG_TRUNCATED, LOG_CLOSED.
   */
  copiesOf?(index: LogIndex, waitMs: number): AsyncGenerator<EntryCopy>;
  /**
   * True while no other node can lead. The state in memory then contains every acknowledged write,
   * so reads need no `barrier`. Check it again in each tick of the event loop.
   */
  readonly mayRead: boolean;
  /**
   * Confirms that this node was the leader at some point after the call. Reads that arrived before
   * the call may run once it resolves.
   * @throws LOG_CLOSED.
   */
  barrier(): Promise<void>;
  /**
   * Allows the log to delete entries below `before`. Entries that share a file with later ones are
   * kept.
   */
  truncate(before: LogIndex): Promise<void>;
  /**
   * Retains the entries from this one on for the backup, despite `truncate`. The default, Infinity,
   * retains none. In a shared log, it applies only while this node is the leader and there is
   * enough space.
   */
  keep(from: number): void;
  /** Waits until the appended entries are durable, then closes the log cleanly. */
  close(): Promise<void>;
}
