/**
 * Writes changed entries to the store, one run at a time, so that the log can be truncated and the
 * entries can be evicted. A flush starts when enough data has changed, or enough time has passed.
 * It works in slices, so that clients wait for one slice at most. `group-flush.ts` connects it to
 * the rest of the replica.
 *
 * A resident entry goes through these states:
 *
 * ```
 * clean ──change──► dirty ──freeze──► frozen ──encode──► in the run ──commit──► clean
 *                     ▲                  │                   │
 *                     └──────────────────┴───────────────────┘ the flush fails
 * ```
 *
 * An entry that changes after the freeze is dirty again, and belongs to the next run as well.
 *
 * Invariants:
 *
 * 1. A run holds exactly the state at one applied index, and ends with a commit record that names
 *    this index. If it mixed two states, a replay would apply a command such as INCR twice. So the
 *    dirty entries are frozen between two log entries, and `beforeChange` encodes a frozen entry
 *    before a command changes it.
 * 2. An entry stays resident until its run is durable and indexed, because a read would otherwise
 *    find an older record in the store.
 * 3. A commit is never ahead of the durable log, and the log is truncated only up to a commit.
 * 4. All unflushed data must fit into one run. A node that had more would halt at its first flush
 *    after every restart. So writers wait while `full` is true, and no command is proposed while
 *    `backpressure` is. Entries that are already in the log are still applied.
 *
 * Example: the disk fills up in the middle of a run. The run has no commit record, so it does not
 * count, even after a crash. Its entries become dirty again, the log keeps their writes, and the
 * flusher tries again after a short pause. Nothing is lost, but writes are refused until there is
 * space. After any other write error, the flusher stops and the group halts, because it is unknown
 * what is durable. The next start replays the log from the last commit.
 *
 * See docs/design/storage.md#the-store.
 * @module
 */

import { assert } from "../../base/assert.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { pinnedBytesFor } from "../../base/memory-budget.ts";
import type { Clock, Scheduler } from "../../base/ports.ts";
import type { PhysicalKeys } from "../../crypto/physical-keys.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import { flag } from "../../state/keyspace/resident/entries.ts";
import type { FrozenEntryObserver } from "../../state/keyspace/resident/ports.ts";
import type { CommitMeta, FlushStep, RunBuilder, Store } from "../../storage/store/store.ts";
import { Encoder } from "./record-encoder.ts";

const none = new Int32Array(0);
/** Number of records marked as flushed before the flusher yields to the event loop. */
const settledRecords = 4096;
/** Delay before retrying after the disk was full. */
const fullPauseMs = 200;
/** Fraction of an ordinary run that the flusher hands to the writer thread at a time. */
const partShare = 1 / 8;
/** Space for the control records and the commit of a run. */
const runSpareBytes = 1 << 20;
/** Size of the control record for a collection that a record of the run replaces. */
const replacedRowBytes = 96;
/**
 * If at least this fraction of the changes overwrite unflushed entries, a flush may be delayed
 * longer.
 */
const repeatShareMin = 1 / 20;
/** Fraction of the cache that may be unflushed before connections stop reading. */
const unflushedShareMax = 1 / 4;
/** The corresponding limit while changes are overwriting each other. */
const repeatedShareMax = 5 / 8;
/** A flush starts no later than when this fraction of the cache is unflushed. */
const flushShareMax = 1 / 8;
const grownShareMax = 1 / 2;
/**
 * Fraction of the cache assigned to the resident set, which can release only the memory of empty
 * slabs.
 */
const residentShare = 11 / 16;
/** The resident set is considered full above this fraction of its limit. */
export const fullShare = 0.9;
/**
 * Fraction of the cache left for a run in addition to a full resident set. The store needs the
 * rest.
 */
const runShare = 1 / 8;
/** Writers wait once this fraction is unflushed, or later if more memory is available. */
const waitShareMin = 3 / 16;
const pinnedMax = pinnedBytesFor(Number.POSITIVE_INFINITY);
/**
 * Writers wait for the current flush once this many different records have changed during it.
 * Otherwise each run of a bulk load is larger than the last, until they wait seconds for one.
 * The limit doubles while the run is being indexed, so that they rarely wait for that as well.
 */
const backlogRecordsMax = 1 << 17;
/** Factors by which a flush may be delayed, in terms of changed bytes and of time. */
const deferredBytesFactor = 24;
const deferredTimeFactor = 2;

/** Size of a run's buffer: all unflushed data with its overhead. Unused pages cost nothing. */
export function runBytesFor(cacheBytes: number): number {
  return Math.ceil(Math.min(cacheBytes * repeatedShareMax, pinnedMax) * 1.25) + (4 << 20);
}

export interface FlushLimits {
  /** A flush starts at this many dirty bytes, or at an eighth of the cache if that is less. */
  readonly flushBytes: number;
  /** Maximum time in milliseconds before a change is flushed. */
  readonly flushIntervalMs: number;
  /** Upper limit on unflushed bytes. See `pinnedBytesFor`. */
  readonly pinnedBytes?: number;
}

export interface FlusherDeps {
  readonly databases: Databases;
  readonly store: Store;
  readonly keys: PhysicalKeys;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly limits: FlushLimits;
  /** The combined limit for the resident set and the store's memory. It can change at runtime. */
  readonly cacheBytes: () => number;
  /**
   * False while an entry or its effects are incomplete, and after a halt. No flush may start in
   * that case.
   */
  readonly mayFlush: () => boolean;
  readonly halted: () => boolean;
  /** True if a flush must not be delayed, because disk space is low. */
  readonly hurried: () => boolean;
  /** True if entries were applied since the last commit, even if they changed nothing. */
  readonly hasUncommittedEntries: () => boolean;
  /** Upper bound on the log size of all entries applied since startup. */
  readonly appliedBytes: () => number;
  /** Returns the commit record for the current state, which must be between two entries. */
  readonly commit: () => CommitMeta;
  /** Adds the control records that changed since the last successful run. */
  readonly controls: (run: RunBuilder) => void;
  /** Called for a collection on disk that the run replaces. */
  readonly replaced: (physical: Buffer, at: number) => void;
  /** Adds the control records that result from the encoding of the run. */
  readonly controlsAfter: (run: RunBuilder) => void;
  /**
   * Null if the applied entries are already durable in the log. A commit must never be ahead of the
   * log.
   */
  readonly untilLogged: () => Promise<void> | null;
  readonly flushed: (appliedIndex: number) => void;
  /**
   * Called when a flush has finished, so that the next one can start, and whenever waiting writers
   * may be able to continue.
   */
  readonly idle: () => void;
  readonly failed: (error: Error) => void;
}

export class Flusher implements FrozenEntryObserver {
  /** Size of the run that is being written, in bytes. */
  flushingBytes = 0;
  /** Entries in the current run, by id. SCAN needs them, as they are not indexed yet. */
  flushing: Int32Array = none;
  lastFlushMs: number;
  /**
   * Number of completed flushes, and the duration of the last one in ms (-1 if there has been
   * none).
   */
  flushes = 0;
  lastTookMs = -1;
  /** True while the current run waits for the disk, as opposed to the log or the event loop. */
  isWriting = false;
  /** Number of runs that have been written. */
  writes = 0;
  private readonly deps: FlusherDeps;
  /** Encoder of the current run. */
  private encoder: Encoder | null = null;
  private under: Promise<void> | null = null;
  private stopped = false;
  private backlogMax = 0;
  private oldestDirtyMs = 0;
  /** True if changes overwrote each other before the current run was frozen. */
  private repeated = false;
  /** Value of `appliedBytes` when the last run was frozen. */
  private frozenAtBytes = 0;
  /** Time of the next attempt after a disk-full error, otherwise 0. */
  private retryAtMs = 0;

  constructor(deps: FlusherDeps) {
    this.deps = deps;
    this.lastFlushMs = deps.clock.nowMs();
    deps.databases.resident.watchFreeze(this);
  }

  /** Starts a flush if one is due or awaited. Called after entries and by a timer. */
  tick(isAwaited = false): void {
    if (this.under !== null || this.stopped || !this.deps.mayFlush()) return;
    const { databases, limits, clock } = this.deps;
    const { resident } = databases;
    if (this.retryAtMs !== 0 && clock.monotonicMs() < this.retryAtMs) return;
    // Entries that change nothing also need a flush: only a commit allows the log to be truncated.
    if (resident.dirty.length === 0 && !this.deps.hasUncommittedEntries()) {
      this.oldestDirtyMs = 0;
      return;
    }
    const defers = this.repeating;
    const most = defers ? this.room : this.flushBytes;
    const behindBytes = this.deps.appliedBytes() - this.frozenAtBytes;
    const due = resident.dirtyBytes >= most || behindBytes >= this.flushBytes * deferredBytesFactor;
    if (!due && !isAwaited && !this.deps.hurried()) {
      const now = clock.monotonicMs();
      if (this.oldestDirtyMs === 0) this.oldestDirtyMs = now;
      const intervalMs = limits.flushIntervalMs * (defers ? deferredTimeFactor : 1);
      if (now - this.oldestDirtyMs < intervalMs) return;
    }
    void this.start();
  }

  /**
   * True if changes overwrite unflushed entries, so that a later flush writes less. Immediately
   * after a freeze there are no overwrites yet. The value from before the freeze therefore applies
   * until the run is flushed; otherwise writers would wait for the runs that were allowed to grow.
   */
  get repeating(): boolean {
    const { changes, dirty } = this.deps.databases.resident;
    return this.repeated || changes - dirty.length > changes * repeatShareMin;
  }

  /** A flush starts well before the threshold at which clients must wait. */
  private get flushBytes(): number {
    const cacheBytes = this.deps.cacheBytes() * flushShareMax;
    return Math.min(this.deps.limits.flushBytes, cacheBytes, this.pinnedMax / 2);
  }

  /**
   * Size limit of the resident set. Runs may grow further only while the set is below it (`room`).
   */
  get residentMax(): number {
    return Math.floor(this.deps.cacheBytes() * residentShare);
  }

  /** Bytes that a delayed run may use in addition to the resident set. */
  private get room(): number {
    const { resident } = this.deps.databases;
    const bytes = this.deps.cacheBytes();
    const full = resident.bytes > this.residentMax * fullShare;
    const left = full ? bytes * runShare : bytes - resident.bytes;
    return Math.max(this.flushBytes, Math.min(left, bytes * grownShareMax, this.pinnedMax / 2));
  }

  private get pinnedMax(): number {
    return this.deps.limits.pinnedBytes ?? pinnedMax;
  }

  /** True if no more entries may be applied before a flush finishes. */
  get backpressure(): boolean {
    return this.pinnedBytes > this.pinnedMax;
  }

  /** True if writers must wait, because too little can be evicted or the next run would not fit. */
  get full(): boolean {
    if (this.backpressure) return true;
    const bytes = this.deps.cacheBytes();
    const { dirty, dirtyBytes } = this.deps.databases.resident;
    const isBehind = this.under !== null && dirty.length > this.backlogMax;
    if (!this.repeating) return isBehind || this.pinnedBytes > bytes * unflushedShareMax;
    const room = Math.max(bytes * waitShareMin, this.room);
    return this.pinnedBytes > bytes * repeatedShareMax || dirtyBytes > room;
  }

  /** Bytes that cannot be evicted before they are flushed. */
  get pinnedBytes(): number {
    const { dirtyBytes, sharedBytes } = this.deps.databases.resident;
    return this.flushingBytes + dirtyBytes - sharedBytes;
  }

  /** Resolves once everything applied before the call is in the store. */
  async flush(): Promise<void> {
    // A command may call this while its entry is being applied.
    await this.deps.scheduler.yieldNow();
    if (this.under !== null) await this.under;
    if (this.deps.halted()) throw new StrongroomError("NODE_HALTED");
    if (this.stopped) return;
    while (!this.deps.mayFlush()) {
      if (this.deps.halted()) throw new StrongroomError("NODE_HALTED");
      await this.deps.scheduler.delay(1);
    }
    await (this.under ?? this.start());
  }

  /** Like `flush`, for a caller that can do without it. A failure raises the usual alarm. */
  async flushIfPossible(): Promise<void> {
    if (this.deps.mayFlush() && !this.failing) await this.flush().catch(() => {});
  }

  /** True after a flush failed, until one succeeds. */
  get failing(): boolean {
    return this.retryAtMs !== 0;
  }

  /** Waits for the current run to finish, and prevents new runs from starting. */
  async stop(): Promise<void> {
    this.stopped = true;
    if (this.under !== null) await this.under.catch(() => {});
  }

  private start(): Promise<void> {
    assert(this.under === null, "a flush is already in progress");
    this.oldestDirtyMs = 0;
    this.backlogMax = backlogRecordsMax;
    const under = this.perform().finally(() => {
      this.under = null;
      this.encoder = null;
      this.flushing = none;
      this.repeated = false;
      this.ended();
      this.deps.idle();
    });
    this.under = under;
    under.catch((error: Error) => this.deps.failed(error));
    return under;
  }

  private async perform(): Promise<void> {
    const { databases, store, scheduler, clock } = this.deps;
    const { resident } = databases;
    const beganMs = clock.monotonicMs();
    const commit = this.deps.commit();
    this.flushingBytes = resident.dirtyBytes;
    this.repeated = this.repeating;
    const frozen = resident.freeze();
    // Each record may replace a collection. The run cannot grow once its first part is written.
    const rowBytes = store.hasCollections ? frozen.length * replacedRowBytes : 0;
    const bytesMax = resident.frozenBytes + rowBytes;
    const run = store.newRun(bytesMax + runSpareBytes);
    const encoder = new Encoder(this.deps, run, commit.commitTs);
    this.encoder = encoder;
    this.frozenAtBytes = this.deps.appliedBytes();
    this.flushing = frozen;
    try {
      this.deps.controls(run);
      run.reserve(bytesMax);
      const partBytes = this.flushBytes * partShare;
      let handed = 0;
      for (let at = encoder.slice(frozen, 0); at < frozen.length; at = encoder.slice(frozen, at)) {
        if (run.bytes - handed >= partBytes) {
          store.advance(run);
          handed = run.bytes;
        }
        await scheduler.yieldNow();
      }
      this.deps.controlsAfter(run);
      const logged = this.deps.untilLogged();
      if (logged !== null) await logged;
      this.isWriting = true;
      await store.flush(run, commit, (step) => this.began(step));
    } catch (error) {
      store.discard(run);
      for (const id of frozen) resident.markFlushFailed(id);
      if (!isStrongroomError(error, "STORE_DISK_FULL")) this.stopped = true;
      this.retryAtMs = clock.monotonicMs() + fullPauseMs;
      throw error;
    } finally {
      this.isWriting = false;
    }
    for (let at = 0; at < frozen.length; at++) {
      this.keepAccesses(frozen[at]);
      resident.markFlushed(frozen[at]);
      if (at % settledRecords === settledRecords - 1) await scheduler.yieldNow();
    }
    this.retryAtMs = 0;
    this.lastFlushMs = clock.nowMs();
    this.lastTookMs = clock.monotonicMs() - beganMs;
    this.flushes++;
    this.ended();
    this.deps.flushed(commit.appliedIndex);
  }

  private began(step: FlushStep): void {
    this.isWriting = step === "manifest";
    if (this.isWriting) return;
    this.writes++;
    this.backlogMax *= 2;
    if (this.deps.databases.resident.dirty.length > backlogRecordsMax) this.deps.idle();
  }

  /**
   * Stores a flushed key's rank in the index, so that eviction does not have to read the record.
   */
  private keepAccesses(id: number): void {
    const { databases, store, clock } = this.deps;
    const { accesses, resident } = databases;
    const { entries } = resident;
    const { bytesMax, name } = accesses.policy;
    if (bytesMax === 0 || (entries.flags(id) & flag.physical) === 0) return;
    const used = name.endsWith("-lrm") ? 0 : entries.access(id);
    const field = used === 0 ? accesses.since(0, clock.nowMs()) : used;
    store.setAccess(entries.buffer(id), entries.physicalAt(id), field);
  }

  /** Resets the counters for memory that the run had pinned. */
  private ended(): void {
    this.flushingBytes = 0;
    this.deps.databases.resident.sharedBytes = 0;
  }

  /** Encodes the record if it is still frozen. */
  beforeChange(id: number): void {
    this.encoder?.beforeChange(id);
  }
}
