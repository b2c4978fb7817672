/**
 * The segment store: index, reader, flusher and compactor behind the Store interface. Opening
 * changes nothing on disk. `settle` or the first flush repairs the effects of a crash.
 * @module
 */

import { assert } from "../../../base/assert.ts";
import { StrongroomError } from "../../../base/errors.ts";
import { envelopesMax } from "../../../crypto/envelope.ts";
import { physicalBytes } from "../../../formats/codec/record.ts";
import { storagePrefix } from "../../../formats/sealed/place.ts";
import type {
  Commit,
  CommitMeta,
  ControlRecord,
  Fetcher,
  FlushListener,
  OpenedRecord,
  RunBuilder,
  Store,
  StoreStats,
  VisitLifetime,
  VisitRoot,
  VisitSample,
} from "../store.ts";
import { Compactor } from "./compaction/compactor.ts";
import { RunFlusher } from "./flush/run-flusher.ts";
import type { StreamedRun } from "./flush/streamed-run.ts";
import { IndexCursor, randomRoot, scanRecords, scanRoots } from "./index/cursor.ts";
import type { SegmentStoreOptions } from "./options.ts";
import { PageCacheWarmer } from "./read/page-cache-warmer.ts";
import { SegmentReader } from "./read/reader.ts";
import { finishRecovery } from "./recovery/finish-recovery.ts";
import { linkStoreFiles, listStoreFiles, type StoreFile } from "./recovery/list-files.ts";
import { runPaced } from "./recovery/paced.ts";
import { type Recovered, recover, recoverInSteps } from "./recovery/recover.ts";
import { readVerifiedManifest, VerifiedSegment } from "./recovery/verified-copy.ts";
import {
  type ListedSegment,
  requireIntact,
  type VerifyVisitor,
  verifySegment,
} from "./recovery/verify.ts";
import { ManifestWriter } from "./state/manifest-writer.ts";
import type { Segment, StoreState } from "./state/store-state.ts";
import { statsOf } from "./stats.ts";
import { InlineExecutor, type JobExecutor } from "./worker/jobs.ts";
import { SegmentRun } from "./worker/run.ts";
import { RunPool } from "./worker/run-pool.ts";

const segmentBytesDefault = 64 * 1024 * 1024;
const runBytesDefault = 1024 * 1024;
const sweepSlots = 4096;

/** Does not modify the disk. @throws STORE_*, FILE_*, FORMAT_*, CRYPTO_KEY_UNKNOWN. */
export function openSegmentStore(options: SegmentStoreOptions): SegmentStore {
  return new SegmentStore(options, recover({ requireSealed: false, ...options }));
}

/**
 * Like `openSegmentStore`, but lets other work run while the index of a large store is loaded.
 * @param loading - Called after each pause with the bytes of the segments that have been loaded,
 *   and of all segments. It may throw to cancel the loading.
 */
export async function loadSegmentStore(
  options: SegmentStoreOptions,
  loading: (done: number, total: number) => void,
): Promise<SegmentStore> {
  const progress = { done: 0, total: 0 };
  const steps = recoverInSteps({ requireSealed: false, ...options }, progress);
  const paused = (): void => loading(progress.done, progress.total);
  return new SegmentStore(options, await runPaced(steps, options.scheduler, paused));
}

export class SegmentStore implements Store {
  readonly compactor: Compactor;
  readonly warmer: PageCacheWarmer;
  private readonly options: SegmentStoreOptions;
  private readonly storeState: StoreState;
  private readonly manifestWriter: ManifestWriter;
  private readonly flusher: RunFlusher;
  readonly reader: SegmentReader;
  private readonly executor: JobExecutor;
  private readonly compactExecutor: JobExecutor;
  private readonly expiry: IndexCursor;
  private readonly sampling: IndexCursor;
  lastAccess = 0;
  private readonly runs: RunPool;
  /** Streams of the runs that are written while they are being filled. */
  private readonly streams = new Map<SegmentRun, StreamedRun>();
  /** For each directory of `linkFiles`, the keys of its segments that are not opaque. */
  private readonly links = new Map<string, readonly number[]>();
  private recovered: Recovered | null;
  private queue: Promise<unknown> = Promise.resolve();
  private sweeping: Promise<void> | null = null;
  private isClosed = false;
  private closing: Promise<void> | null = null;

  constructor(options: SegmentStoreOptions, recovered: Recovered) {
    const { disk, primitives, keys, place, scheduler, random, directory } = options;
    this.options = options;
    this.recovered = recovered;
    this.runs = new RunPool(disk, options.runBytes ?? runBytesDefault, options.memoryBytes);
    this.storeState = recovered.storeState;
    this.executor = options.executor ?? new InlineExecutor(disk, primitives);
    this.compactExecutor = options.compactExecutor ?? new InlineExecutor(disk, primitives);
    const flushed = (): number => this.flusher.flushedBytes;
    this.warmer = new PageCacheWarmer(
      this.compactExecutor,
      this.storeState,
      flushed,
      options.memoryBytes,
    );
    const exists = (number: number): boolean => this.hasSegment(number);
    const prefix = storagePrefix(place);
    const { suspects } = this.storeState;
    this.reader = new SegmentReader(
      { disk, primitives, keys, prefix, exists, suspects },
      this.warmer,
    );
    this.expiry = new IndexCursor(this.storeState.index);
    this.sampling = new IndexCursor(this.storeState.index);
    const input = { directory, place, primitives, keys, scheduler, random };
    this.manifestWriter = new ManifestWriter(
      { ...input, disk },
      this.storeState,
      recovered.manifest,
    );
    const durable = { commit: recovered.durable, mac: recovered.durableMac };
    this.flusher = new RunFlusher(
      {
        ...input,
        executor: this.executor,
        segmentBytes: options.segmentBytes ?? segmentBytesDefault,
        sealsMax: options.sealsMax ?? envelopesMax,
        compress: options.compress ?? false,
        warmer: this.warmer,
      },
      this.storeState,
      this.manifestWriter,
      durable,
    );
    this.compactor = new Compactor(
      { ...input, executor: this.compactExecutor, options: options.compactor ?? {} },
      {
        storeState: this.storeState,
        manifestWriter: this.manifestWriter,
        flusher: this.flusher,
        reader: this.reader,
        warmer: this.warmer,
      },
      () => this.rotate(),
    );
  }

  get durable(): Commit {
    return this.flusher.durable;
  }

  /** Closing frees the index, which a reader must not mistake for an empty database. */
  private get openIndex(): StoreState["index"] {
    if (this.isClosed) throw new StrongroomError("STORE_CLOSED");
    return this.storeState.index;
  }

  get(physical: Uint8Array, at: number): OpenedRecord | null {
    const index = this.openIndex;
    if (!index.find(physical, at) || !index.readable) return null;
    this.lastAccess = index.access;
    const segment = this.storeState.segment(index.segment);
    return this.reader.read(segment, index.offset, index.length, physical, at);
  }

  get fetcher(): Fetcher {
    return this.reader.fetcher;
  }

  get isCold(): boolean {
    return this.warmer.hasRecentMiss;
  }

  want(physical: Uint8Array, at: number): void {
    const { index } = this.storeState;
    if (!index.find(physical, at) || !index.readable) return;
    this.reader.want(this.storeState.segment(index.segment), index.offset, index.length);
  }

  prefetch(physicals: Uint8Array, count: number): void {
    const { index } = this.storeState;
    index.cachePrefetch(physicals, 0, physicalBytes, count);
    this.reader.beginAhead();
    for (let n = 0; n < count; n++) {
      if (!index.find(physicals, n * physicalBytes) || !index.readable) continue;
      const segment = this.storeState.segment(index.segment);
      this.reader.expect(segment, index.offset, index.length);
    }
    this.reader.readAhead();
  }

  has(physical: Uint8Array, at: number): boolean {
    return this.storeState.index.find(physical, at) && this.storeState.index.readable;
  }

  onDisk(physical: Uint8Array, at: number): boolean {
    return this.storeState.index.find(physical, at) && this.storeState.index.placed;
  }

  /** The number of the segment that has this live record, or 0. */
  segmentOf(physical: Uint8Array, at: number): number {
    return this.has(physical, at) ? this.storeState.index.segment : 0;
  }

  count(keyspace: number): number {
    return this.storeState.index.keyspaceCounts.live(keyspace);
  }

  bytesOf(keyspace: number): number {
    return this.storeState.index.keyspaceCounts.bytes(keyspace);
  }

  lengthOf(physical: Uint8Array, at: number): number {
    return this.storeState.index.find(physical, at) ? this.storeState.index.putLength : 0;
  }

  setAccess(physical: Uint8Array, at: number, field: number): void {
    if (this.storeState.index.find(physical, at)) this.storeState.index.access = field;
  }

  sample(slotsMax: number, onlyExpiring: boolean, visit: VisitSample): boolean {
    return this.sampling.sample(slotsMax, onlyExpiring, visit);
  }

  get indexRecords(): number {
    return this.storeState.index.shards.total;
  }

  get indexBytes(): number {
    return this.storeState.index.shards.bytes;
  }

  /** See `StoreState.indexSlots`. */
  get indexSlots(): number {
    return this.storeState.indexSlots;
  }

  /** The number of existing keys and pages on disk, apart from those in some keyspaces. */
  liveRecords(except: readonly number[]): number {
    return this.storeState.index.keyspaceCounts.puts(except);
  }

  expiring(keyspace: number): number {
    return this.storeState.index.keyspaceCounts.expiring(keyspace);
  }

  expires(physical: Uint8Array, at: number): boolean {
    return this.storeState.index.find(physical, at) && this.storeState.index.expiry !== 0;
  }

  expiryOf(physical: Uint8Array, at: number): number {
    const index = this.openIndex;
    return index.find(physical, at) && index.readable ? index.expiry : -1;
  }

  isCollection(physical: Uint8Array, at: number): boolean {
    return this.storeState.index.find(physical, at) && this.storeState.index.isCollection;
  }

  get hasCollections(): boolean {
    return this.storeState.index.hasCollections;
  }

  recordsOf(keyspace: number): number {
    return this.storeState.index.keyspaceCounts.records(keyspace);
  }

  keyspaces(): number[] {
    return this.storeState.index.keyspaceCounts.withRecords();
  }

  markPending(physical: Uint8Array, at: number, keyspace: number, exists: boolean): void {
    this.storeState.index.mark(physical, at, keyspace, exists);
  }

  scan(keyspace: number, cursor: bigint, count: number, visit: VisitRoot): bigint {
    if (this.storeState.index.keyspaceCounts.dropped.has(keyspace)) return 0n;
    return scanRoots(this.openIndex, keyspace, cursor, count, visit);
  }

  scanRecords(cursor: bigint, count: number, visit: VisitRoot): bigint {
    return scanRecords(this.openIndex, cursor, count, visit);
  }

  random(keyspace: number, draw: number): Buffer | null {
    return randomRoot(this.openIndex, keyspace, draw);
  }

  expired(nowMs: number, slotsMax: number, visit: VisitRoot, alive: VisitLifetime): boolean {
    return this.expiry.expired(nowMs, slotsMax, visit, alive);
  }

  dropKeyspace(keyspace: number): void {
    this.storeState.dropKeyspace(keyspace);
    if (this.storeState.index.keyspaceCounts.sweeping) this.sweeping ??= this.sweepDropped();
  }

  private async sweepDropped(): Promise<void> {
    const { storeState } = this;
    const { scheduler } = this.options;
    while (this.closing === null && storeState.index.keyspaceCounts.sweeping) {
      await scheduler.yieldNow();
      if (storeState.sweepDropped(sweepSlots)) await storeState.shrinkIndex(scheduler);
    }
    this.sweeping = null;
    if (this.recovered === null) this.compactor.keyspaceDropped();
  }

  newRun(bytes = 0): RunBuilder {
    return this.runs.acquire(bytes);
  }

  discard(run: RunBuilder): void {
    assert(run instanceof SegmentRun && !run.busy, "the run is being flushed");
    void this.discardNow(run);
  }

  private async discardNow(run: SegmentRun): Promise<void> {
    const stream = this.streams.get(run);
    run.busy = true;
    // The writer may still be using the run's memory.
    if (stream !== undefined) await this.flusher.drop(stream);
    run.buffer.fill(0, 0, run.bytes);
    this.endStream(run);
    this.runs.release(run);
  }

  private endStream(run: SegmentRun): void {
    this.streams.get(run)?.end();
    this.streams.delete(run);
    run.streamed = false;
  }

  advance(run: RunBuilder): void {
    assert(
      run instanceof SegmentRun && !run.busy,
      "the run belongs to another store or is in flight",
    );
    const idle = this.closing !== null || this.recovered !== null;
    if (idle || this.flusher.failure !== null) return;
    let stream = this.streams.get(run);
    if (stream === undefined) {
      // The stream blocks later flushes until it is flushed or discarded.
      stream = this.flusher.stream(run, this.queue);
      this.queue = this.queue.then(() => stream?.ended);
      this.streams.set(run, stream);
      run.streamed = true;
    }
    stream.advance();
  }

  /** Repairs the effects of a crash. This is the first change on disk after startup. */
  settle(): Promise<void> {
    return this.inTurn(async () => {});
  }

  /**
   * Changes the files after the repair and all earlier changes. Hazard: a snapshot may have
   * replaced the files of a closed store, and a late caller would corrupt them.
   * @throws STORE_CLOSED.
   */
  private inTurn<T>(change: () => Promise<T>): Promise<T> {
    if (this.closing !== null) return Promise.reject(new StrongroomError("STORE_CLOSED"));
    const result = this.queue.then(async () => {
      if (this.recovered !== null) await this.repair();
      return change();
    });
    this.queue = result.catch(() => {});
    return result;
  }

  private repair(): Promise<void> {
    return this.manifestWriter.exclusive(async () => {
      const { recovered } = this;
      if (recovered === null) return;
      const { disk, scheduler } = this.options;
      await runPaced(finishRecovery(disk, this.options, this.manifestWriter, recovered), scheduler);
      this.recovered = null;
    });
  }

  flush(run: RunBuilder, commit: CommitMeta, onStep?: FlushListener): Promise<void> {
    assert(
      run instanceof SegmentRun && !run.busy,
      "the run belongs to another store or is in flight",
    );
    if (this.closing !== null) return Promise.reject(new StrongroomError("STORE_CLOSED"));
    run.busy = true;
    const stream = this.streams.get(run);
    const turn = stream?.turn ?? this.queue;
    const result = turn.then(() => this.flushNow(run, commit, stream ?? null, onStep));
    if (stream === undefined) this.queue = result.catch(() => {});
    return result;
  }

  private async flushNow(
    run: SegmentRun,
    commit: CommitMeta,
    stream: StreamedRun | null,
    onStep?: FlushListener,
  ) {
    try {
      if (this.recovered !== null) await this.repair();
      await this.flusher.flush(run, commit, stream, onStep);
    } finally {
      run.busy = false;
      this.endStream(run);
    }
    this.runs.release(run);
    this.compactor.wake();
  }

  /**
   * Closes the open segment. The next run starts a new one under the key that is active at that
   * time.
   */
  rotate(): Promise<void> {
    return this.inTurn(() => this.flusher.closeOpenSegment());
  }

  /**
   * Durably forbids unencrypted segments. Must finish before the keyring file records the cutover.
   */
  cutover(): Promise<void> {
    return this.inTurn(() => this.flusher.cutover());
  }

  /** True once the manifest forbids new unencrypted segments. */
  get hasCutOver(): boolean {
    return this.manifestWriter.plaintextBelow !== 0;
  }

  /**
   * Creates hard links to all files of the store in an empty directory, which is then a store with
   * exactly the returned commit.
   */
  linkFiles(directory: string): Promise<Commit> {
    return this.inTurn(async () => {
      await this.flusher.closeAll(() => {
        this.forgetRemovedLinks();
        this.links.set(directory, this.ownOldFormatKeys());
        return linkStoreFiles(this.options, this.storeState, directory);
      });
      return this.durable;
    });
  }

  /** The keys of the segments that are not opaque, including those that only links still keep. */
  oldFormatKeyIds(): Set<number> {
    this.forgetRemovedLinks();
    return new Set([this.ownOldFormatKeys(), ...this.links.values()].flat());
  }

  private ownOldFormatKeys(): number[] {
    const ids = new Set<number>();
    for (const { header } of this.segments.values()) if (!header.opaque) ids.add(header.keyId);
    return [...ids];
  }

  private forgetRemovedLinks(): void {
    for (const [directory, ids] of this.links)
      if (ids.length === 0 || this.options.disk.status(directory) === null)
        this.links.delete(directory);
  }

  /** Resolves when no file is being deleted in the background. */
  removed(): Promise<void> {
    return this.manifestWriter.removed();
  }

  controls(): Iterable<ControlRecord> {
    return this.storeState.controls.live();
  }

  /**
   * Lists the files and their key ids. For files that are still being written, the id comes from
   * memory.
   */
  async files(): Promise<StoreFile[]> {
    const { disk, directory, scheduler } = this.options;
    const known = (number: number) => this.storeState.segments.get(number)?.header.keyId ?? null;
    return (await listStoreFiles(disk, directory, scheduler)).map((file) =>
      file.keyId === null ? { ...file, keyId: known(file.number) } : file,
    );
  }

  /** Returns true for a file that this process is still writing, under the active key. */
  isNew(number: number): boolean {
    return this.manifestWriter.pending.has(number) || number === this.manifestWriter.nextNumber - 1;
  }

  /** False once a compaction has replaced the segment. */
  hasSegment(number: number): boolean {
    return this.storeState.segments.has(number);
  }

  /** Key of the segment that runs are written to, or null if there is none. */
  get openKeyId(): number | null {
    const number = this.flusher.openNumber;
    return number === 0 ? null : this.storeState.segment(number).header.keyId;
  }

  /** Closed segments, oldest first, without those being replaced by a compaction. */
  closedSegments(): Segment[] {
    const all = [...this.storeState.segments.values()];
    return all
      .filter(({ closed, leaving }) => closed && !leaving)
      .sort((one, other) => one.header.number - other.header.number);
  }

  /** Verifies a closed segment; see `verifySegment`. */
  verify(segment: Segment, visitor: VerifyVisitor): Generator<number, unknown> {
    const { header, path, length, lastMac } = segment;
    return verifySegment(this.options, header, path, { length, lastMac }, visitor);
  }

  /** All segments, including the open one, in no particular order. */
  get segments(): ReadonlyMap<number, Segment> {
    return this.storeState.segments;
  }

  /** See `StoreState.suspects`. */
  get suspects(): Set<number> {
    return this.storeState.suspects;
  }

  /** Verifies what has been flushed to a segment so far; see `requireIntact`. */
  requireIntact({ header, headerMac, path, length, lastMac }: Segment): Generator<number, void> {
    return requireIntact(this.options, path, { number: header.number, headerMac, length, lastMac });
  }

  /**
   * Reads and verifies the manifest.
   * @param directory - The store's own, or one that `linkFiles` has filled.
   */
  readManifest(directory = this.options.directory) {
    return readVerifiedManifest({ ...this.options, directory });
  }

  /** Writes the manifest again from the state in memory, and closes the open segment. */
  rewriteManifest(): Promise<void> {
    return this.inTurn(() => this.flusher.closeAll(async () => {}));
  }

  /** Opens a segment in a directory that `linkFiles` has filled, in order to copy it. */
  openLinked(directory: string, listed: ListedSegment): VerifiedSegment {
    const failed = (): void => void this.suspects.add(listed.number);
    return new VerifiedSegment({ ...this.options, directory }, listed, failed);
  }

  /** Number of records sealed and opened, and of failed reads by error code. */
  get figures(): { sealed: number; opened: number; failures: ReadonlyMap<string, number> } {
    return { sealed: this.flusher.sealed, ...this.reader.figures };
  }

  stats(): StoreStats {
    return statsOf(this.storeState, this.flusher, this.compactor);
  }

  /** Closes the open segment and the store. Idempotent. */
  close(): Promise<void> {
    this.closing ??= this.closeNow();
    return this.closing;
  }

  private async closeNow(): Promise<void> {
    await this.queue;
    await this.compactor.stop();
    try {
      if (this.recovered === null && this.flusher.failure === null)
        await this.flusher.closeOpenSegment();
    } finally {
      await this.sweeping;
      await this.manifestWriter.removed();
      await this.warmer.stop();
      await this.executor.close();
      await this.compactExecutor.close();
      this.reader.close();
      // A member that reopens its store has no memory for two indexes.
      this.isClosed = true;
      this.storeState.index.shards.clear();
    }
  }
}
