/**
 * Reads written segments back into the kernel's page cache. The store writes with direct I/O, which
 * bypasses that cache, but single records are read through it. Reading everything back at once
 * would take disk and CPU time from writers, and many records are dead before they are ever read.
 * The warmer therefore starts after 64 reads of uncached records, or when few bytes were flushed
 * for a second. It stops when neither condition holds.
 *
 * The kernel may evict cached data again: for other files, because of a container's memory limit,
 * or because it was not used. Records are then read from disk one at a time, while their clients
 * wait. After several such reads of a segment the warmer reads the whole segment back, provided
 * that the store fits into half of the memory. If this recurs within a minute, twice as many reads
 * are required.
 *
 * A single sequential reader lets Linux (readahead) cache the file in large folios. Reads from them
 * cause fewer CPU cache misses than reads from the single pages of posix_fadvise.
 * @module
 */
import type { Segment, StoreState } from "../state/store-state.ts";
import type { JobExecutor } from "../worker/jobs.ts";

/** Number of uncached reads after which everything is read into the cache. */
const readsMax = 64;
/** The warmer also starts if at most `quietBytes` were flushed within `quietMs`. */
const quietMs = 1000;
const quietBytes = 8 * 1024 * 1024;
/**
 * Bytes read by one job; other jobs wait for it. Smaller jobs would take longer in total, because
 * each one starts in a new tick of the event loop, and ticks are long while reads wait for the
 * disk.
 */
const stepBytes = 32 * 1024 * 1024;

/** Number of disk reads from an evicted segment that triggers the first re-read. */
const missesMin = 32;
/** After this time without a re-read the threshold is reset to `missesMin`. */
const calmMs = 60_000;
/** Evicted segments are only read back if the store is smaller than this fraction of the memory. */
const memoryShareMax = 1 / 2;

/** A range of a file. */
interface Range {
  readonly path: string;
  from: number;
  to: number;
}

/** Cache misses of a segment that the kernel has evicted. */
interface Loss {
  /** Records read from disk since the last re-read. */
  misses: number;
  /** Number of misses that triggers a re-read. */
  enough: number;
  /** Monotonic time of the last re-read. */
  givenMs: number;
}

export class PageCacheWarmer {
  /** True if more than `quietBytes` were flushed in the last second. Background work slows down. */
  busy = false;
  private readonly executor: JobExecutor;
  /** By segment number: the range that has not been read into the cache yet. */
  private readonly notCached = new Map<number, Range>();
  /** By segment number. */
  private readonly lost = new Map<number, Loss>();
  private reads = 0;
  private readonly storeState: Pick<StoreState, "bytes" | "segments">;
  /** Returns the bytes flushed since startup. */
  private readonly flushed: () => number;
  private readonly memoryBytes: number;
  private flushedBefore = 0;
  private nowMs = 0;
  private sinceMs = 0;
  private missedMs = Number.NEGATIVE_INFINITY;
  private under: Promise<void> | null = null;
  private stopped = false;

  /**
   * @param memoryBytes - Memory of the machine or container. If 0, evicted segments stay evicted.
   */
  constructor(
    executor: JobExecutor,
    storeState: Pick<StoreState, "bytes" | "segments">,
    flushed: () => number,
    memoryBytes = 0,
  ) {
    this.executor = executor;
    this.storeState = storeState;
    this.flushed = flushed;
    this.memoryBytes = memoryBytes;
  }

  /** Records that the segment grows from its current length up to `to`. */
  wrote({ header, path, length }: Segment, to: number): void {
    const range = this.notCached.get(header.number);
    if (range === undefined) this.notCached.set(header.number, { path, from: length, to });
    else range.to = to;
  }

  /** Called when the segment's file is deleted. */
  forget(number: number): void {
    this.notCached.delete(number);
    this.lost.delete(number);
  }

  /** Returns true if parts of the segment are not in the cache yet. */
  isCold(number: number): boolean {
    return this.notCached.has(number);
  }

  /** Called before a record is read. */
  onRead(number: number, offset: number): void {
    if (this.notCached.size === 0) return;
    const range = this.notCached.get(number);
    if (range === undefined || offset < range.from || offset >= range.to) return;
    this.reads++;
    if (this.reads >= readsMax) this.begin();
  }

  get hasRecentMiss(): boolean {
    return this.nowMs - this.missedMs < calmMs;
  }

  /** Called when a record has to be read from disk. */
  onDiskRead(number: number): void {
    this.missedMs = this.nowMs;
    // `onRead` counts reads of ranges that were never cached.
    if (this.notCached.has(number)) return;
    let loss = this.lost.get(number);
    if (loss === undefined) {
      loss = { misses: 0, enough: missesMin, givenMs: 0 };
      this.lost.set(number, loss);
    }
    if (loss.misses === 0 && this.nowMs - loss.givenMs > calmMs) loss.enough = missesMin;
    loss.misses++;
    if (loss.misses < loss.enough) return;
    loss.misses = 0;
    loss.enough *= 2;
    loss.givenMs = this.nowMs;
    const segment = this.storeState.segments.get(number);
    if (segment === undefined || this.storeState.bytes > this.memoryBytes * memoryShareMax) return;
    this.notCached.set(number, { path: segment.path, from: 0, to: segment.length });
    this.begin();
  }

  /** Called regularly. @param nowMs - Monotonic time. */
  tick(nowMs: number): void {
    // The time of a miss before the first tick was unknown, and would otherwise seem long past.
    if (this.missedMs === 0) this.missedMs = nowMs;
    this.nowMs = nowMs;
    if (nowMs - this.sinceMs < quietMs) return;
    const flushed = this.flushed();
    this.busy = flushed - this.flushedBefore > quietBytes;
    if (!this.busy) this.begin();
    this.flushedBefore = flushed;
    this.sinceMs = nowMs;
  }

  private begin(): void {
    if (this.notCached.size === 0 || this.stopped || this.under !== null) return;
    this.reads = 0;
    this.under = this.run().finally(() => {
      this.under = null;
    });
  }

  /**
   * Reads the newest segments first, because most of their records are live. Ignores failed jobs:
   * records of that range are then read from disk.
   */
  private async run(): Promise<void> {
    let flushedBefore = this.flushed();
    while (this.notCached.size > 0 && !this.stopped) {
      const number = Math.max(...this.notCached.keys());
      const range = this.notCached.get(number) as Range;
      const { path, from } = range;
      const to = Math.min(range.to, from + stepBytes);
      range.from = to;
      if (to === range.to) this.notCached.delete(number);
      await this.executor.run({ type: "warm", path, from, to });
      if (this.reads >= readsMax) {
        this.reads = 0;
        flushedBefore = this.flushed();
      } else if (this.flushed() - flushedBefore > quietBytes) return;
    }
  }

  async stop(): Promise<void> {
    this.stopped = true;
    await this.under;
  }
}
