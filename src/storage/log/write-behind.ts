/**
 * The embedded log for `--appendfsync everysec`. An entry that may be lost is confirmed immediately
 * and written slightly later. Entries reach the disk in order, so a crash leaves a prefix of the
 * log. Hazard: the state in memory is then ahead of the log, so anything that permanently leaves
 * the process must first await `untilDurable`. See docs/design/storage.md#everysec.
 * @module
 */
import type { LogIndex } from "../../base/brand.ts";
import { isStrongroomError } from "../../base/errors.ts";
import type { Clock, Scheduler } from "../../base/ports.ts";
import { Queue } from "../../base/queue.ts";
import type { GroupLog } from "./group-log.ts";
import type { AppendDone, LogEntry } from "./log.ts";
import type { SegmentLog } from "./segments/open.ts";
import type { LogKeyUsage } from "./segments/usage.ts";

/** A write starts after this much time, or once this many bytes have accumulated. */
const delayMs = 20;
const writeBytes = 512 << 10;
/** Delay after a write fails because the disk is full. */
const retryMs = 200;
/** If the unwritten entries exceed this age or size, new entries wait for the disk. */
export const ageMsMax = 900;
export const unwrittenBytesMax = 8 << 20;
/** An entry above this size always waits, so that it need not be copied. */
const earlyBytesMax = 1 << 20;

interface Unwritten {
  readonly entry: Uint8Array;
  readonly mayBeLost: boolean;
  /** Monotonic time of the append. */
  readonly atMs: number;
  /** Null once it has run. */
  done: AppendDone | null;
}

interface Waiter {
  readonly index: number;
  resolve(): void;
  reject(error: Error): void;
}

export class WriteBehindLog implements GroupLog {
  /** Index of the last confirmed entry. */
  last: LogIndex;
  unwrittenBytes = 0;
  readonly mayRead = true;
  onWriteError: (error: Error) => void = () => {};
  private readonly log: SegmentLog;
  private readonly clock: Clock;
  private readonly scheduler: Scheduler;
  /** Index of the last entry on the disk. */
  private durable: number;
  /** The entries after `durable`, with the confirmed ones first. */
  private readonly unwritten = new Queue<Unwritten>();
  /** Number of those entries that have been passed to the log. */
  private writing = 0;
  /**
   * The error from the last write of confirmed entries. The write is retried only if the disk was
   * full.
   */
  private error: Error | null = null;
  private waiters: Waiter[] = [];
  private lent: Buffer | null = null;
  private isTimed = false;
  private isScheduled = false;
  private isClosed = false;

  constructor(log: SegmentLog, clock: Clock, scheduler: Scheduler) {
    this.log = log;
    this.clock = clock;
    this.scheduler = scheduler;
    this.last = this.durable = log.last;
  }

  allocate(bytes: number): Buffer {
    this.lent = bytes > earlyBytesMax ? this.log.allocate(bytes) : Buffer.allocUnsafe(bytes);
    return this.lent;
  }

  append(given: Uint8Array, done: AppendDone, mayBeLost = false): void {
    const entry = given === this.lent ? given : Buffer.from(given);
    this.lent = null;
    const isSmall = entry.length > 0 && entry.length <= earlyBytesMax;
    const atMs = this.clock.monotonicMs();
    this.unwritten.push({ entry, mayBeLost: mayBeLost && isSmall && !this.isClosed, atMs, done });
    this.unwrittenBytes += entry.length;
    if (this.isScheduled) return;
    this.isScheduled = true;
    void Promise.resolve().then(this.turn);
  }

  private readonly turn = (): void => {
    this.isScheduled = false;
    if (this.error === null) this.advance();
    else this.refuseUnconfirmed(this.error);
  };

  /** Confirms the entries that need not wait, and starts a write if one is due. */
  private advance(): void {
    const { unwritten } = this;
    for (;;) {
      const next = unwritten.at(this.last - this.durable);
      const oldest = unwritten.first as Unwritten;
      if (next === undefined || !next.mayBeLost || this.unwrittenBytes > unwrittenBytesMax) break;
      if (this.clock.monotonicMs() - oldest.atMs > ageMsMax) break;
      this.confirm(next);
    }
    const isAwaited = this.waiters.length > 0 || unwritten.length > this.last - this.durable;
    if (isAwaited || this.unwrittenBytes >= writeBytes) this.write();
    else this.writeLater();
  }

  private confirm(unwritten: Unwritten): void {
    const { done } = unwritten;
    if (done === null) return;
    unwritten.done = null;
    this.last = (this.last + 1) as LogIndex;
    done(null, this.last);
  }

  private writeLater(): void {
    if (this.isTimed || this.unwritten.length === 0 || this.isClosed) return;
    this.isTimed = true;
    void this.scheduler.delay(this.error === null ? delayMs : retryMs).then(() => {
      this.isTimed = false;
      this.write();
    });
  }

  /** Passes the entries to the log. The next write starts once all of them have an outcome. */
  private write(): void {
    const { unwritten, log } = this;
    if (this.writing > 0) return;
    // After an error, the entries that are not confirmed are about to be refused.
    const count = this.error === null ? unwritten.length : this.last - this.durable;
    this.writing = count;
    let failure: Error | null = null;
    const written = (error: Error | null): void => {
      failure ??= error;
      if (error === null) this.written();
      if (--this.writing === 0) this.ended(failure);
    };
    for (let n = 0; n < count; n++) log.append((unwritten.at(n) as Unwritten).entry, written);
  }

  private written(): void {
    const oldest = this.unwritten.shift() as Unwritten;
    this.unwrittenBytes -= oldest.entry.length;
    this.durable++;
    this.confirm(oldest);
  }

  private ended(failure: Error | null): void {
    const { waiters } = this;
    // An entry that the log rejects because of its size was never confirmed, and affects only its
    // sender.
    const isBehind = failure !== null && this.last > this.durable;
    this.error = isBehind ? failure : null;
    this.waiters = failure === null ? waiters.filter(({ index }) => index > this.durable) : [];
    for (const { index, resolve, reject } of waiters)
      if (index <= this.durable) resolve();
      else if (failure !== null) reject(failure);
    if (isBehind) this.onWriteError(failure);
    if (failure !== null) this.refuseUnconfirmed(failure);
    if (!isBehind) this.advance();
    else if (isStrongroomError(failure, "LOG_DISK_FULL")) this.writeLater();
  }

  private refuseUnconfirmed(error: Error): void {
    const { unwritten } = this;
    const refused: Unwritten[] = [];
    while (unwritten.length > this.writing && unwritten.last?.done !== null)
      refused.unshift(unwritten.pop() as Unwritten);
    for (const { entry } of refused) this.unwrittenBytes -= entry.length;
    for (const { done } of refused) done?.(error, 0 as LogIndex);
  }

  untilDurable(): Promise<void> {
    if (this.isDurable) return Promise.resolve();
    return new Promise((resolve, reject) => {
      this.waiters.push({ index: this.last, resolve, reject });
      this.write();
    });
  }

  get isDurable(): boolean {
    return this.last === this.durable;
  }

  async *follow(from: LogIndex, to?: LogIndex): AsyncGenerator<LogEntry> {
    if (to === undefined || to > this.durable) await this.untilDurable();
    yield* this.log.follow(from, to);
  }

  /** @throws the disk error if confirmed entries were lost. */
  async close(): Promise<void> {
    this.isClosed = true;
    try {
      await this.untilDurable();
    } finally {
      await this.log.close();
    }
  }

  async clear(before: LogIndex): Promise<void> {
    await this.untilDurable();
    await this.log.clear(before);
  }

  async retireFiles(): Promise<void> {
    await this.untilDurable();
    await this.log.retireFiles();
  }

  get first(): LogIndex {
    return this.log.first;
  }
  get bytes(): number {
    return this.log.bytes;
  }
  get removableBytes(): number {
    return this.log.removableBytes;
  }
  get preparedBytes(): number {
    return Math.max(0, this.log.preparedBytes - this.unwrittenBytes);
  }
  get holdsRetiredFiles(): boolean {
    return this.log.holdsRetiredFiles;
  }
  get fileCount(): number {
    return this.log.fileCount;
  }
  start(): Promise<void> {
    return this.log.start();
  }
  async barrier(): Promise<void> {}
  truncate(before: LogIndex): Promise<void> {
    return this.log.truncate(before);
  }
  keep(from: number): void {
    this.log.keep(from);
  }
  keepFreeFiles(keep: boolean): void {
    this.log.keepFreeFiles(keep);
  }
  confirmLast(): void {
    this.log.confirmLast();
  }
  usage(): LogKeyUsage[] {
    return this.log.usage();
  }
  forbidReuse(): void {
    this.log.forbidReuse();
  }
}
