/**
 * The embedded log engine: one directory of recycled files, one durable write per batch.
 * @module
 */
import { assert } from "../../../base/assert.ts";
import type { LogIndex } from "../../../base/brand.ts";
import { isStrongroomError, StrongroomError } from "../../../base/errors.ts";
import type { Clock, Disk, Scheduler } from "../../../base/ports.ts";
import { blockBytes } from "../../../formats/files/framing.ts";
import type { AppendDone, LogEntry, ReplicatedLog } from "../log.ts";
import { BatchBufferPool } from "./buffer-pool.ts";
import { SegmentFiles } from "./files.ts";
import type { LogIdentity } from "./format.ts";
import { GroupCommitWriter } from "./group-commit.ts";
import { InlineWritePolicy } from "./inline-writes.ts";
import { type SegmentLogLimits, segmentLogDefaults } from "./limits.ts";
import { Preallocator } from "./preallocate.ts";
import { readEntries } from "./reader.ts";
import { recoverLog } from "./recover.ts";
import { type LogKeyUsage, usageOfFiles } from "./usage.ts";

/** Milliseconds between checks whether the log can switch away from the active file. */
const leaveMs = 2;

interface SegmentLogOptions extends LogIdentity {
  readonly disk: Disk;
  /** Must contain only this log. The caller must hold the lock on the data directory. */
  readonly directory: string;
  readonly scheduler: Scheduler;
  /** Measures the speed of the disk. Without it no write runs on the event loop. */
  readonly clock?: Clock;
  readonly limits?: Partial<SegmentLogLimits>;
}

/**
 * Reads and verifies the whole log. Changes nothing on disk; see `start`.
 * @throws LOG_*, FILE_*, FORMAT_* if acknowledged entries are missing or corrupted.
 */
export function openSegmentLog(options: SegmentLogOptions): SegmentLog {
  return new SegmentLog(options);
}

export class SegmentLog implements ReplicatedLog {
  readonly limits: SegmentLogLimits;
  /** See `RecoveredLog.discarded`. */
  readonly discarded: string | null;
  private readonly disk: Disk;
  private readonly files: SegmentFiles;
  private readonly scheduler: Scheduler;
  private readonly memory: BatchBufferPool;
  private readonly writer: GroupCommitWriter;
  private truncating: Promise<void> = Promise.resolve();
  private keptFrom = Number.POSITIVE_INFINITY;
  private closing: Promise<void> | null = null;

  constructor(options: SegmentLogOptions) {
    const { disk, directory, scheduler } = options;
    const identity = { cluster: options.cluster, group: options.group };
    const limits = { ...segmentLogDefaults, ...options.limits };
    assert(limits.fileBytes >= 2 * blockBytes, "a log file must have space for a batch");
    const survey = recoverLog(disk, directory, identity);
    this.disk = disk;
    this.scheduler = scheduler;
    this.limits = limits;
    this.discarded = survey.discarded;
    this.files = new SegmentFiles({ disk, directory, identity, limits, scheduler, survey });
    this.memory = new BatchBufferPool(disk, limits.batchBytesMax);
    const prewriter = new Preallocator(disk, limits.fileBytes);
    const { files, memory } = this;
    const pace = new InlineWritePolicy(options.clock ?? null);
    const { last } = survey;
    this.writer = new GroupCommitWriter({
      files,
      memory,
      prewriter,
      pace,
      limits,
      scheduler,
      last,
    });
  }

  get first(): LogIndex {
    return this.files.firstIndex as LogIndex;
  }

  get last(): LogIndex {
    return this.writer.last as LogIndex;
  }

  get bytes(): number {
    return this.files.bytes;
  }

  /** The maximum number of bytes on disk that `truncate` can free. */
  get removableBytes(): number {
    return this.files.removableBytes;
  }

  /** Bytes on disk that are preallocated for future entries. */
  get preparedBytes(): number {
    return this.files.preparedBytes;
  }

  /** Keeps truncated files for reuse, or deletes them if disk space is scarce. */
  keepFreeFiles(keep: boolean): void {
    this.files.keepsFree = keep;
    if (keep || this.writer.failure !== null) return;
    this.truncating = this.truncating.then(() => this.files.deleteFree()).catch(() => {});
  }

  /** True if batches bypass the page cache (direct I/O); null until the log is started. */
  get direct(): boolean | null {
    return this.files.active === null ? null : this.files.active.file.direct;
  }

  /** True while any file may contain data from before the last `retireFiles`. */
  get holdsRetiredFiles(): boolean {
    return this.files.holdsRetired;
  }

  async start(): Promise<void> {
    this.begin();
  }

  /** Makes the last entries durable. Call this if they are read before `start`. */
  confirmLast(): void {
    this.writer.guard(() => this.files.confirmLast());
  }

  private begin(): void {
    if (this.writer.failure !== null) throw this.writer.failure;
    if (this.files.active === null) this.writer.guard(() => this.files.start(this.writer.last));
  }

  append(entry: Uint8Array, done: AppendDone): void {
    this.writer.append(entry, done);
  }

  allocate(bytes: number): Buffer {
    return this.memory.lend(bytes);
  }

  /**
   * Reads the entries from..to of this node's files without waiting. Default for `to`: the last
   * durable entry at the first step.
   * @throws LOG_TRUNCATED, FILE_FRAME_DAMAGED.
   */
  *read(from: LogIndex, to?: LogIndex): Generator<LogEntry> {
    if (from < this.first)
      throw new StrongroomError("LOG_TRUNCATED", `entry ${from}; the first entry is ${this.first}`);
    const end = Math.min(to ?? this.last, this.last);
    yield* readEntries(this.disk, this.files.list, from, end);
  }

  async *follow(from: LogIndex, to?: LogIndex): AsyncGenerator<LogEntry> {
    let next = from as number;
    do {
      for (const entry of this.read(next as LogIndex, to)) {
        yield entry;
        next = entry.index + 1;
      }
    } while (to === undefined && next <= this.last);
  }

  /** This node always leads. */
  readonly mayRead = true;

  async barrier(): Promise<void> {}

  truncate(before: LogIndex): Promise<void> {
    const once = () => this.truncateOnce(before);
    const work = this.truncating.then(once).catch((error: unknown) => {
      // The free files have been deleted in the meantime, so there may be space now.
      if (isStrongroomError(error, "LOG_DISK_FULL")) return once();
      throw error;
    });
    this.truncating = work.catch(() => {});
    return work;
  }

  private async truncateOnce(before: LogIndex): Promise<void> {
    this.begin();
    const first = Math.min(before, this.last + 1, this.keptFrom);
    await this.guarded(this.files.truncate(first, this.writer.last));
  }

  keep(from: number): void {
    this.keptFrom = from;
  }

  /** Like the writer's `guard`, for asynchronous work. */
  private async guarded(work: Promise<void>): Promise<void> {
    try {
      await work;
    } catch (error) {
      this.writer.guard(() => {
        throw error;
      });
    }
  }

  get fileCount(): number {
    return this.files.list.length;
  }

  /**
   * Returns the entries and files per key. Entries are counted when written, so nothing is read.
   */
  usage(): LogKeyUsage[] {
    return usageOfFiles(this.files.list);
  }

  /**
   * Removes every file whose entries are all below `before`, including the active one. Afterwards
   * each remaining file was created after the call, or holds an entry from `before` on. None of
   * them reuses an old file.
   * @throws The errors of `truncate`.
   */
  async clear(before: LogIndex): Promise<void> {
    await this.retireFiles();
    while (!this.writer.leaveRetired() && this.files.activeIsRetired)
      await this.scheduler.delay(leaveMs);
    await this.truncate(before);
  }

  /**
   * Call this after a log key has been retired. Once it resolves, no file that existed at the call
   * will be reused, the free files are deleted, and the next entry goes to a new file. The other
   * old files are removed by truncation, and `holdsRetiredFiles` reports whether any remain.
   */
  retireFiles(): Promise<void> {
    const work = this.truncating.then(() => {
      this.begin();
      return this.guarded(this.files.retire(() => this.writer.last));
    });
    this.truncating = work.catch(() => {});
    return work;
  }

  /**
   * Like `retireFiles`, but deletes the free files later. It takes only as long as a manifest
   * write.
   */
  forbidReuse(): void {
    this.begin();
    this.writer.guard(() => this.files.forbidReuse(this.writer.last));
    // A file that cannot be deleted now is deleted at the next startup.
    this.truncating = this.truncating.then(() => this.files.deleteRetired()).catch(() => {});
  }

  close(): Promise<void> {
    this.closing ??= this.end();
    return this.closing;
  }

  private async end(): Promise<void> {
    this.writer.stop();
    await this.writer.untilIdle();
    await this.truncating;
    try {
      if (this.files.active !== null && this.writer.failure === null)
        this.writer.guard(() => this.files.finish(this.writer.last));
    } finally {
      this.files.close();
    }
  }
}
