/**
 * Gives the shipper the applied entries in order: the captured copies, and otherwise those of the
 * log. Hazard: shared storage can return other bytes than the node has applied. So an entry from
 * the log must be authentic, and must continue the one before.
 * @module
 */
import type { LogIndex } from "../../base/brand.ts";
import { equalBytes } from "../../base/bytes.ts";
import { isStrongroomError } from "../../base/errors.ts";
import { type EntryHeader, entryHeaderIn } from "../../formats/codec/log-entry.ts";
import type { LogEntry } from "../../storage/log/log.ts";
import type { Task } from "./context.ts";
import type { Sessions } from "./sessions.ts";

/** A full batch of the proposer fits. */
const copyBytes = 1 << 20;

export interface SourceEntry {
  readonly header: EntryHeader;
  /** Null for a control entry from the log, which has no time of its own. */
  readonly timeMs: number | null;
  /** Valid until the next call. */
  readonly entry: Buffer;
}

export class EntrySource {
  private readonly task: Task;
  /** It stays open between records, because each one reads its first file from the beginning. */
  private open: { readonly entries: AsyncGenerator<LogEntry>; next: number; to: number } | null =
    null;
  private copy: Buffer | null = null;

  constructor(task: Task) {
    this.task = task;
  }

  /**
   * @param previous - Digest of the log before the entry.
   * @returns null if the entry is lost for the backup.
   */
  async read(index: number, previous: Uint8Array, sessions: Sessions): Promise<SourceEntry | null> {
    const { capture, replica } = this.task.context;
    const captured = capture.dropBefore(index);
    const isCaptured = captured === index;
    const to = Math.min(captured - 1, replica.machine.appliedIndex);
    const { entry, timeMs } = isCaptured
      ? capture.oldest()
      : { entry: await this.fromLog(index, to), timeMs: null };
    const header = entry === null ? null : entryHeaderIn(entry);
    if (entry === null || header === null || !equalBytes(header.previous, previous)) return null;
    if (isCaptured) return { header, timeMs, entry };
    this.copy ??= Buffer.allocUnsafeSlow(copyBytes);
    const copy = entry.length > copyBytes ? Buffer.allocUnsafeSlow(entry.length) : this.copy;
    const kept = copy.subarray(0, entry.copy(copy));
    const opened = header.keyId === 0 ? null : sessions.timeOf(header, entry);
    if (index === this.open?.to) this.close();
    return header.keyId !== 0 && opened === null ? null : { header, timeMs: opened, entry: kept };
  }

  private async fromLog(index: number, to: number): Promise<Buffer | null> {
    const { task } = this;
    const { log } = task.context.replica;
    try {
      // `close` may end the iteration while it reads.
      for (let attempt = 0; attempt < 2; attempt++) {
        if (this.open?.next !== index) {
          this.close();
          this.open = { entries: log.follow(index as LogIndex, to as LogIndex), next: index, to };
        }
        this.open.next++;
        const { done, value } = await task.awaiting(this.open.entries.next());
        if (done !== true) return value.entry;
      }
    } catch (error) {
      const corrupted = ["FILE_FRAME_DAMAGED", "LOG_ENTRIES_MISSING"] as const;
      if (!isStrongroomError(error, "LOG_TRUNCATED", ...corrupted)) throw error;
    }
    this.close();
    return null;
  }

  /** Ends the iteration over the log, which keeps the log from deleting entries. */
  close(): void {
    void this.open?.entries.return(null).catch(() => {});
    this.open = null;
  }
}
