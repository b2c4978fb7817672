/**
 * Supplies the shipper with the applied entries in order, from the captured copies if possible and
 * otherwise from the log. Hazard: shared storage can return different bytes from those that the
 * node applied. An entry from the log must therefore be authentic and must follow the previous one.
 * If it fails these checks, the copies of the log's other servers are tried.
 * @module
 */
import type { LogIndex } from "../../base/brand.ts";
import { detachBuffer, equalBytes } from "../../base/bytes.ts";
import { isStrongroomError } from "../../base/errors.ts";
import { type EntryHeader, entryHeaderIn, logDigestOf } from "../../formats/codec/log-entry.ts";
import type { LogEntry } from "../../storage/log/log.ts";
import type { Scope } from "./context.ts";
import type { Sessions } from "./sessions.ts";
import { differsAt } from "./timeline-match.ts";

/** Large enough for a full batch from the proposer. */
const copyBytes = 1 << 20;

export interface SourceEntry {
  readonly header: EntryHeader;
  /** Null for a control entry read from the log, which has no timestamp of its own. */
  readonly timeMs: number | null;
  /** Valid until the next call. */
  readonly entry: Buffer;
}

function headerAfter(previous: Uint8Array, entry: Buffer): EntryHeader | null {
  const header = entryHeaderIn(entry);
  return header !== null && equalBytes(header.previous, previous) ? header : null;
}

export class EntrySource {
  private readonly scope: Scope;
  /**
   * The iterator stays open between records, because a new one rereads its first file from the
   * start.
   */
  private open: { readonly entries: AsyncGenerator<LogEntry>; next: number; to: number } | null =
    null;
  private copy: Buffer | null = null;

  constructor(scope: Scope) {
    this.scope = scope;
  }

  /**
   * @param previous - The digest of the log before the entry.
   * @returns null if the entry is no longer available to the backup.
   */
  async read(index: number, previous: Uint8Array, sessions: Sessions): Promise<SourceEntry | null> {
    const { capture, replica } = this.scope.context;
    const captured = capture.dropBefore(index);
    if (captured === index) {
      const { entry, timeMs } = capture.oldest();
      const header = headerAfter(previous, entry);
      return header === null ? null : { header, timeMs, entry };
    }
    const entry = await this.fromLog(index, Math.min(captured - 1, replica.machine.appliedIndex));
    if (entry === null) return null;
    const check = (copy: Buffer) => this.checked({ index, entry: copy }, previous, sessions);
    return (await check(entry)) ?? this.scope.abortable(this.fromCopies(index, check));
  }

  private async fromCopies(index: number, check: (copy: Buffer) => Promise<SourceEntry | null>) {
    const { log, node } = this.scope.context.replica;
    try {
      for await (const { server, entry } of log.copiesOf?.(index as LogIndex, 0) ?? []) {
        // The sessions have been closed if the scope is aborted.
        this.scope.signal.throwIfAborted();
        const intact = await check(entry);
        if (intact === null) continue;
        node.alarm("log-entry-corrupted", `entry ${index}; the copy at ${server} is intact`);
        return intact;
      }
    } catch (error) {
      if (!isStrongroomError(error, "LOG_TRUNCATED")) throw error;
    }
    return null;
  }

  /** Overwrites the entry. @returns null unless it is the one that the node has applied. */
  private async checked(
    { index, entry }: { readonly index: number; readonly entry: Buffer },
    previous: Uint8Array,
    sessions: Sessions,
  ): Promise<SourceEntry | null> {
    const { replica } = this.scope.context;
    const header = headerAfter(previous, entry);
    if (header === null) return null;
    const copy = this.bufferFor(entry.length);
    const kept = copy.subarray(0, entry.copy(copy));
    const opened = header.keyId === 0 ? null : sessions.timeOf(header, entry);
    if (index === this.open?.to) this.close();
    // Decryption does not authenticate a control entry, but the next entry has its digest.
    if (header.keyId === 0 && replica.cluster !== null && replica.control.logSealedAt(index)) {
      const digest = logDigestOf(kept, replica.control.deps.sha256);
      if (await this.scope.abortable(differsAt(replica, index, digest))) return null;
    }
    return header.keyId !== 0 && opened === null ? null : { header, timeMs: opened, entry: kept };
  }

  /** A larger buffer than usual is freed when the next entry is read. */
  private bufferFor(bytes: number): Buffer {
    const wanted = Math.max(bytes, copyBytes);
    if (this.copy?.length === wanted) return this.copy;
    if (this.copy !== null) detachBuffer(this.copy);
    this.copy = Buffer.allocUnsafeSlow(wanted);
    return this.copy;
  }

  private async fromLog(index: number, to: number): Promise<Buffer | null> {
    const { scope } = this;
    const { log } = scope.context.replica;
    try {
      // `close` may end the iteration during a read.
      for (let attempt = 0; attempt < 2; attempt++) {
        if (this.open?.next !== index) {
          this.close();
          this.open = { entries: log.follow(index as LogIndex, to as LogIndex), next: index, to };
        }
        this.open.next++;
        const { done, value } = await scope.abortable(this.open.entries.next());
        if (done !== true) return value.entry;
      }
    } catch (error) {
      const corrupted = ["FILE_FRAME_DAMAGED", "LOG_ENTRIES_MISSING"] as const;
      if (!isStrongroomError(error, "LOG_TRUNCATED", ...corrupted)) throw error;
    }
    this.close();
    return null;
  }

  /** Closes the log iterator, which would otherwise keep the log from deleting entries. */
  close(): void {
    void this.open?.entries.return(null).catch(() => {});
    this.open = null;
  }
}
