/**
 * Group commit: entries appended during a durable write are collected and written together next.
 * Only one write is in flight, so each frame proves that all earlier ones are durable. Callbacks
 * run in the order of the appends, each exactly once. Small writes to a fast disk run on the event
 * loop instead (inline-writes.ts); their callbacks run in a microtask.
 *
 * If the disk is full, the batch and all entries queued behind it fail, because an entry must never
 * become durable after an earlier one was refused. The file is truncated first, so that no part of
 * the batch can be read as an entry later. Any other failure is fatal, because it is unknown which
 * entries are durable.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import type { Scheduler } from "../../../base/ports.ts";
import { type BatchFailure, isDiskFull } from "../../../formats/files/batch-file.ts";
import { blockBytes, frameBodyBytesMax, frameHeaderBytes } from "../../../formats/files/framing.ts";
import type { AppendDone } from "../log.ts";
import { Batch } from "./batch.ts";
import type { BatchBufferPool } from "./buffer-pool.ts";
import type { OpenFile, SegmentFiles } from "./files.ts";
import { batchHeaderBytes, entryHeadroom } from "./format.ts";
import type { InlineWritePolicy } from "./inline-writes.ts";
import type { SegmentLogLimits } from "./limits.ts";
import type { Preallocator } from "./preallocate.ts";

interface WriterOptions {
  readonly files: SegmentFiles;
  readonly memory: BatchBufferPool;
  readonly prewriter: Preallocator;
  readonly pace: InlineWritePolicy;
  readonly limits: SegmentLogLimits;
  readonly scheduler: Scheduler;
  /** Index of the last entry found by recovery. */
  readonly last: number;
}

export class GroupCommitWriter {
  /** Index of the last durable entry. */
  last: number;
  /** Set after a fatal failure, after which no more entries are accepted. */
  failure: StrongroomError | null = null;
  private readonly options: WriterOptions;
  /** Waiting batches, in order. While `writing` is true the first one is in flight. */
  private readonly queue: Batch[] = [];
  private readonly finished: Batch[] = [];
  private writing = false;
  private settling = false;
  private pendingBytes = 0;
  private stopped = false;
  private onIdle: (() => void)[] = [];

  constructor(options: WriterOptions) {
    this.options = options;
    this.last = options.last;
  }

  append(entry: Uint8Array, done: AppendDone): void {
    const refusal = this.refusal(entry.length);
    if (refusal !== null) {
      this.refuse(entry, refusal, done);
      return;
    }
    const { memory, limits } = this.options;
    let batch = this.queue.at(-1);
    if (batch?.error instanceof StrongroomError) {
      // Each entry refers to its predecessor, so nothing may be written after a refused entry.
      this.refuse(entry, batch.error, done);
      return;
    }
    const lent = memory.claim(entry);
    const open = batch !== undefined && !(this.writing && this.queue.length === 1);
    if (batch === undefined || !open || !batch.fits(entry.length, limits.batchBytesMax)) {
      batch = new Batch(lent ?? memory.acquire(entryHeadroom + entry.length));
      this.queue.push(batch);
      batch.add(entry, lent !== null, done);
    } else {
      batch.add(entry, false, done);
      if (lent !== null) memory.release(lent);
    }
    this.pendingBytes += entry.length;
    this.pump();
  }

  private refusal(bytes: number): StrongroomError | null {
    const { entryBytesMax, pendingBytesMax } = this.options.limits;
    if (this.failure !== null) return this.failure;
    if (this.stopped) return new StrongroomError("LOG_CLOSED");
    if (bytes === 0 || bytes > Math.min(entryBytesMax, frameBodyBytesMax - entryHeadroom))
      return new StrongroomError("LOG_ENTRY_SIZE", `${bytes} bytes; the limit is ${entryBytesMax}`);
    if (this.pendingBytes > 0 && this.pendingBytes + bytes > pendingBytesMax)
      return new StrongroomError("LOG_BUSY", `${this.pendingBytes} bytes are pending`);
    return null;
  }

  /** Refuses an entry asynchronously and in order, so that no callback runs inside `append`. */
  private refuse(entry: Uint8Array, error: StrongroomError, done: AppendDone): void {
    const { memory } = this.options;
    const lent = memory.claim(entry);
    if (lent !== null) memory.release(lent);
    this.queue.push(Batch.failed(done, error));
    this.pumpLater();
  }

  /** Stops accepting entries. Those already queued are still written. */
  stop(): void {
    this.stopped = true;
  }

  /** True if nothing is waiting or being written. An append may change that at any time. */
  get idle(): boolean {
    const busy = this.writing || this.queue.length > 0 || this.finished.length > 0;
    return !busy && !this.options.prewriter.busy;
  }

  /**
   * Switches away from an active file that was retired, without waiting for an entry.
   * @returns False if the file has a write in flight, in which case the next append switches.
   */
  leaveRetired(): boolean {
    const { files, prewriter } = this.options;
    if (this.writing || prewriter.busy) return false;
    this.guard(() => {
      while (files.activeIsRetired) this.nextFile();
    });
    return true;
  }

  async untilIdle(): Promise<void> {
    while (!this.idle) await new Promise<void>((resolve) => this.onIdle.push(resolve));
  }

  /** Runs `work`, which changes files, and converts its errors into coded ones. */
  guard<T>(work: () => T): T {
    try {
      return work();
    } catch (error) {
      if (error instanceof StrongroomError) throw error;
      if (isDiskFull(error)) {
        this.options.files.releaseFree();
        throw new StrongroomError("LOG_DISK_FULL", "", { cause: error });
      }
      this.failure ??= new StrongroomError("LOG_WRITE_FAILED", "", { cause: error });
      throw this.failure;
    }
  }

  /**
   * Makes progress: settles refused entries, starts the next write, or reports that the writer is
   * idle.
   */
  pump(): void {
    while (!this.writing && this.queue[0]?.error != null) this.finished.push(this.queue.shift()!);
    this.completeFinished();
    if (this.writing) return;
    const batch = this.queue[0];
    if (batch === undefined) this.resolveIdleWaiters();
    else if (batch.error !== null) this.pump();
    else this.begin(batch);
  }

  private begin(batch: Batch): void {
    let open: OpenFile | null;
    try {
      open = this.guard(() => this.placeFor(batch.fileBytes));
    } catch (error) {
      this.failAll(error as StrongroomError);
      return;
    }
    if (open !== null) this.write(open, batch);
  }

  /** Returns the active file with space for `bytes`, or null if a write must finish first. */
  private placeFor(bytes: number): OpenFile | null {
    const { files, prewriter, limits } = this.options;
    if (files.active === null) files.start(this.last);
    const active = files.active!;
    const end = active.record.end + bytes;
    const full = end > limits.fileBytes && active.record.end > blockBytes;
    if (prewriter.busy && (full || files.activeIsRetired || end > active.written)) return null;
    while (files.activeIsRetired) this.nextFile();
    if (full && files.active === active) this.tryNextFile();
    return files.active;
  }

  private nextFile(): void {
    this.options.files.prepare(this.last);
    this.options.files.advance(this.last);
  }

  /**
   * Files may exceed their target size: if there is no space for a new one, the active one grows.
   */
  private tryNextFile(): void {
    try {
      this.nextFile();
    } catch (error) {
      if (!isDiskFull(error)) throw error;
    }
  }

  private write(open: OpenFile, batch: Batch): void {
    const { record } = open;
    const data = batch.seal(record.seed, record.end, this.last + 1);
    this.writing = true;
    open.written = Math.max(open.written, record.end + data.length);
    const done = (failure: BatchFailure | null): void => {
      this.writing = false;
      // After a failed sync a later successful one proves nothing about earlier writes.
      if (this.failure !== null) this.failAll(this.failure);
      else if (failure === null) this.written(open, batch);
      else if (failure.full) this.cut(open, failure.cause);
      else this.fatal(failure.cause);
    };
    const { pace } = this.options;
    if (pace.onLoop(data.length)) pace.measure(() => open.file.writeOnLoop(data, record.end, done));
    else open.file.write(data, record.end, done);
  }

  private written(open: OpenFile, batch: Batch): void {
    const { memory } = this.options;
    open.record.end += batch.fileBytes;
    open.record.usage.add(batch.buffer!, frameHeaderBytes + batchHeaderBytes, batch.count);
    this.last += batch.count;
    this.pendingBytes -= batch.entryBytes;
    this.queue.shift();
    this.finished.push(batch);
    if (this.queue.length > 0 && this.queue[0]!.error === null) this.startNext();
    memory.release(batch.buffer!);
    this.completeFinished();
    this.lookAhead(open);
    this.pump();
  }

  /** Starts the next write before the callbacks of the last batch run, to keep the disk busy. */
  private startNext(): void {
    const active = this.options.files.active!;
    const batch = this.queue[0]!;
    // A write on the event loop would delay those callbacks.
    if (this.options.pace.likesLoop(batch.fileBytes)) return;
    const end = active.record.end + batch.fileBytes;
    const simple = end <= Math.min(active.written, this.options.limits.fileBytes);
    if (simple && !this.options.files.activeIsRetired) this.write(active, batch);
  }

  /** Prepares the next file and preallocates blocks before they are needed. */
  private lookAhead(open: OpenFile): void {
    const { files, prewriter, limits } = this.options;
    if (open !== files.active || this.failure !== null) return;
    if (open.record.end * 2 > limits.fileBytes && files.prepared === null && !open.blocked)
      this.prepareNext(open);
    if (this.failure !== null) return;
    prewriter.extend(open, (failure) => {
      if (failure !== null && !failure.full) this.fatal(failure.cause);
      this.pump();
    });
  }

  private prepareNext(open: OpenFile): void {
    try {
      this.options.files.prepare(this.last);
    } catch (error) {
      open.blocked = true;
      if (!isDiskFull(error)) this.fatal(error as Error);
    }
  }

  /**
   * Truncates the file after the disk was full, so that no part of the batch can be read as an
   * entry.
   */
  private cut(open: OpenFile, cause: Error): void {
    try {
      open.file.truncate(open.record.end);
      open.written = open.record.end;
      this.options.files.releaseFree();
    } catch (error) {
      this.fatal(error as Error);
      return;
    }
    this.failAll(new StrongroomError("LOG_DISK_FULL", "", { cause }));
  }

  /** Fails all entries, now or when the write in flight has finished. */
  private fatal(cause: Error): void {
    this.failure ??= new StrongroomError("LOG_WRITE_FAILED", "", { cause });
    if (!this.writing) this.failAll(this.failure);
  }

  /** The callbacks run later, because `append` may have called this. */
  private failAll(error: StrongroomError): void {
    for (const batch of this.queue) {
      if (batch.error !== null) continue;
      batch.error = error;
      this.pendingBytes -= batch.entryBytes;
      this.options.memory.release(batch.buffer!);
    }
    this.pumpLater();
  }

  private pumpLater(): void {
    void this.options.scheduler.yieldNow().then(() => this.pump());
  }

  private completeFinished(): void {
    if (this.settling) return;
    this.settling = true;
    try {
      for (let batch = this.finished.shift(); batch !== undefined; batch = this.finished.shift())
        batch.complete();
    } finally {
      this.settling = false;
    }
  }

  private resolveIdleWaiters(): void {
    if (!this.idle || this.onIdle.length === 0) return;
    const waiting = this.onIdle;
    this.onIdle = [];
    for (const resolve of waiting) resolve();
  }
}
