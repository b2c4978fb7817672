/**
 * Connects the search indexes to the engine. It gives queries an index that reflects every applied
 * write, runs the indexer in the background, and slows down or refuses the writes that an index
 * cannot absorb.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import type { Job, JobOptions, JobRun } from "../../base/job.ts";
import type { Clock, Scheduler } from "../../base/ports.ts";
import { keepingAlive } from "../../platform/process/scheduler.ts";
import type { Args } from "../../state/commands/args.ts";
import { type CommandSpec, isWrite } from "../../state/commands/command.ts";
import { transactionRefused } from "../../state/commands/errors.ts";
import { checkForDeletion, deletesDocuments } from "../../state/commands/search/dropindex.ts";
import { arrivingKeys, movedKeys } from "../../state/commands/server/moved-keys.ts";
import { CommandError, overdue } from "../../state/keyspace/errors.ts";
import { discardReply } from "../../state/machine/discard.ts";
import {
  type IndexHandle,
  IndexNotReady,
  type IndexStatus,
  type SearchContext,
  type SearchSettings,
} from "../../state/search/api.ts";
import type { SearchIndex } from "../../state/search/index/search-index.ts";
import { IndexView } from "../../state/search/query/index-view.ts";
import { ScanPending } from "../../state/search/query/vector-search.ts";
import type { SearchMetrics } from "../api/api.ts";
import { readInternalLocally } from "../api/call.ts";
import type { Client, QueuedCommand } from "../api/client-api.ts";
import type { DiskWait } from "../api/disk-wait.ts";
import type { ReplicaEngine, WriteOutcome } from "../api/engine-api.ts";
import type { StateView } from "../api/replica-state.ts";
import type { Losses } from "../records/losses.ts";
import { keysOf } from "../records/named-records.ts";
import { deleteDocuments, listingOf } from "./document-deletion.ts";
import { ClusterSearch, type ClusterSearchDeps } from "./groups/cluster-search.ts";
import { Indexer, type IndexerDeps } from "./indexer.ts";
import { type LocalIndex, passLength } from "./local-index.ts";
import { hasRoomForCursor, totalBytes } from "./memory-policy.ts";
import { type ScanOwner, ScanQueue } from "./scan-queue.ts";
import { indexingJob } from "./suspension.ts";
import { WaitingClients } from "./waiting-clients.ts";

interface SearchDeps extends IndexerDeps, Omit<ClusterSearchDeps, "clock"> {
  readonly settings: IndexerDeps["settings"] & SearchSettings;
  readonly machine: { readonly timeMs: number; readonly appliedIndex: number };
  readonly state: StateView;
  readonly losses: Pick<Losses, "requireAccepted">;
  readonly jobs: {
    whileServing(name: string, options: JobOptions, run: JobRun): Job;
    isSuspended(name: string): boolean;
  };
  readonly clock: Clock;
  readonly scheduler: Scheduler;
}

type Request = Pick<QueuedCommand, "spec" | "db" | "args">;

/** Indexing work in one slice of the background job (about 5 ms). */
const sliceUnits = 1_000_000;
/** A costly document has made such a slice so long that it delays new connections too. */
const longSliceUnits = 4 * sliceUnits;
const pauseMsMax = 1000;
/** The work that a query does itself before it waits, and if it cannot wait (about 0.2 s). */
const catchUpUnits = 2_000_000;
const catchUpUnitsWithoutWait = 40_000_000;

const errorReply = (prefix: string, code: StrongroomError["code"]): CommandError =>
  new CommandError(`${prefix} ${new StrongroomError(code).explain()}`);

export class SearchService implements SearchContext {
  readonly settings: SearchSettings;
  readonly groups: ClusterSearch;
  /** Lets the running search command wait for the disk. Undefined inside a transaction. */
  private wait: DiskWait | undefined;
  private readonly deps: SearchDeps;
  private readonly indexer: Indexer;
  private readonly waiting: WaitingClients;
  private readonly job: Job;
  private readonly scans = new ScanQueue();
  private readonly scanJob: Job;
  private readonly engine: () => ReplicaEngine;
  /** The outcome of a deletion for DD, while its client is repeating the command. */
  private deletion: { readonly wait: DiskWait; readonly error: unknown } | null = null;

  /** @param engine - Is not called during construction. */
  constructor(deps: SearchDeps, engine: () => ReplicaEngine) {
    this.deps = deps;
    this.engine = engine;
    this.settings = deps.settings;
    this.indexer = new Indexer(deps);
    this.groups = new ClusterSearch(deps, engine, (name) => this.localNamed(name));
    this.waiting = new WaitingClients(deps.clock, deps.scheduler);
    const options = {
      isDue: () => this.isDue,
      backoff: 1000,
      alarm: "search-indexing-failed",
    } as const;
    this.job = deps.jobs.whileServing(indexingJob, options, (signal) => this.run(signal));
    const scanOptions = { isDue: () => !this.scans.isEmpty, alarm: options.alarm };
    this.scanJob = deps.jobs.whileServing("vector-scans", scanOptions, (signal) =>
      this.scans.run(deps, signal),
    );
  }

  /** See `Indexer.isRebuilding`. */
  get isRebuilding(): boolean {
    return this.indexer.isRebuilding && !this.deps.jobs.isSuspended(indexingJob);
  }

  /** Frees the indexes, and lets the waiting clients fail. */
  close(): void {
    this.indexer.close();
    this.scans.resumeAll();
    this.waiting.resumeReady();
  }

  private get nowMs(): number {
    return this.deps.clock.nowMs();
  }

  private get hasWork(): boolean {
    const { indexer } = this;
    if (indexer.all.length === 0) return indexer.isOutdated;
    const { nowMs } = this;
    return indexer.isOutdated || indexer.all.some((local) => local.hasWork(nowMs));
  }

  /** Cursors need the job too, because it closes the expired ones. */
  private get isDue(): boolean {
    const { indexer, waiting } = this;
    const hasCursors = indexer.all.some(({ cursors }) => cursors.size > 0);
    if (!this.deps.state.isRunning) return false;
    return this.hasWork || hasCursors || !waiting.isEmpty || indexer.isRereadDue;
  }

  /** While anything else needs the thread, a pause after each slice leaves it half of the time. */
  private async run(signal: AbortSignal): Promise<void> {
    const { indexer } = this;
    const { scheduler, state, clock, activity } = this.deps;
    let last = { ms: 0, units: 0 };
    do {
      await scheduler.yieldNow();
      const mustShare = activity.hasServed || last.units > longSliceUnits;
      activity.hasServed = false;
      if (mustShare && last.ms >= 1) await keepingAlive(() => scheduler.delay(last.ms, signal));
      if (signal.aborted || !state.isRunning) return;
      await readInternalLocally(this.engine(), () => {
        if (signal.aborted) return;
        const beganMs = clock.monotonicMs();
        const units = indexer.synchronize() + indexer.advance(indexer.all, sliceUnits);
        indexer.reread();
        last = { ms: Math.min(clock.monotonicMs() - beganMs, pauseMsMax), units };
      });
      this.job.progressed();
      this.waiting.resumeReady();
    } while (this.hasWork);
  }

  /** Called by the engine before each attempt of a search command. */
  beginRead(client: Client | null, wait: DiskWait | undefined): void {
    this.wait = wait;
    this.groups.beginRead(client, wait);
  }

  handleOf(name: string): IndexHandle {
    this.synchronize();
    return this.handleFor(this.localNamed(name) as LocalIndex);
  }

  labelsOf(database: number): IndexHandle | null {
    this.synchronize();
    const local = this.indexer.labels.of(database);
    if (local === undefined) return null;
    this.indexer.retry(local);
    return this.handleFor(local);
  }

  private synchronize(): void {
    if (this.deps.state.isStopping) throw errorReply("ERR", "NODE_STOPPING");
    // A transaction could otherwise alternate SWAPDB and queries without reaching any limit.
    this.deps.databases.budget.pay(this.indexer.synchronize());
  }

  private handleFor(local: LocalIndex): IndexHandle {
    const { name, definition, cursors, uses } = local;
    return {
      name,
      definition,
      cursors,
      uses,
      schema: () => this.indexOf(local).schema,
      open: () => this.open(local),
      status: () => this.status(local),
    };
  }

  private localNamed(name: string): LocalIndex | undefined {
    return this.indexer.all.find((local) => local.name === name);
  }

  /** @returns true if the index is current or discarded afterwards. */
  private catchUp(local: LocalIndex): boolean {
    const { databases } = this.deps;
    const { budget } = databases;
    // The reads of a transaction share one budget, and therefore also this allowance.
    const unitsMax =
      this.wait !== undefined ? catchUpUnits : Math.max(1, catchUpUnitsWithoutWait - budget.used);
    budget.pay(this.indexer.advance([local], unitsMax));
    return !local.hasWork(databases.nowMs);
  }

  /** @throws CommandError if the index is discarded or suspended. */
  private indexOf({ name, index, suspension }: LocalIndex): SearchIndex {
    if (index !== null) return index;
    if (suspension !== null) throw new CommandError(`ERR ${suspension.explain()}`);
    this.indexer.definitionMemory.requireCompilable(name);
    throw errorReply("ERR", "SEARCH_INDEX_DISCARDED");
  }

  private open(local: LocalIndex): IndexView {
    if (!this.catchUp(local)) throw new IndexNotReady(local.name);
    const index = this.indexOf(local);
    if (local.hasGaps) this.deps.losses.requireAccepted();
    const { horizonMs } = this.deps.databases.execution;
    const { earliestMs } = index.documents.deadlines;
    if (earliestMs <= horizonMs && earliestMs !== Infinity) throw overdue(horizonMs);
    const wait = this.deps.jobs.isSuspended(this.scanJob.name) ? undefined : this.wait;
    const scans = wait === undefined ? null : this.scans.scansOf(wait);
    if (!scans?.length) local.uses++;
    return new IndexView(index, this.indexer.readerOf(local), scans);
  }

  private status(local: LocalIndex): IndexStatus {
    const isCurrent = this.catchUp(local);
    const { index, isBuilt, unscanned } = local;
    // After the build, the counts must include every acknowledged write.
    if (!isCurrent && isBuilt && this.wait !== undefined) throw new IndexNotReady(local.name);
    if (index === null) return { index, progress: 0, isSuspended: local.suspension !== null };
    return { index, progress: isCurrent ? 1 : Math.min(0.99, 1 - unscanned / passLength) };
  }

  requireCursorMemory(bytes: number): void {
    if (!hasRoomForCursor(this.indexer.all, this.deps.settings.searchBytesMax, bytes))
      throw errorReply("OOM", "SEARCH_MEMORY_FULL");
  }

  /** The memory of all indexes and cursors. */
  get bytes(): number {
    return totalBytes(this.indexer.all);
  }

  /**
   * Ends an attempt of a search command.
   * @param error - What the attempt has thrown, or null.
   * @returns true if the command waits for its index, a scan or other groups, and will be repeated.
   */
  postpones(error: unknown, wait: DiskWait | undefined, owner: ScanOwner): boolean {
    this.wait = undefined;
    if (this.groups.postpones(error, wait)) return true;
    if (wait === undefined) return false;
    const isWaiting = this.waitsForIndex(error, wait) || this.waitsForScan(error, wait, owner);
    if (!isWaiting) this.scans.release(wait);
    return isWaiting;
  }

  private waitsForScan(error: unknown, wait: DiskWait, owner: ScanOwner): boolean {
    if (!(error instanceof ScanPending) || !this.scans.add(error.scan, wait, owner)) return false;
    this.scanJob.tick();
    return true;
  }

  private waitsForIndex(error: unknown, wait: DiskWait): boolean {
    if (!(error instanceof IndexNotReady)) return false;
    return this.park(
      wait,
      () => this.localNamed(error.index)?.hasWork(this.indexer.advancedAtMs) !== true,
    );
  }

  private park(wait: DiskWait, mayResume: () => boolean): boolean {
    const hasLongDocument = this.indexer.all.some((one) => one.isBuilt && one.index?.isCostly);
    const isWaiting = this.waiting.add(wait, mayResume, hasLongDocument);
    if (isWaiting) this.job.tick();
    return isWaiting;
  }

  /** True if some writes are refused or delayed. */
  get restrictsWrites(): boolean {
    return this.indexer.isFull || this.indexer.lagging.length > 0;
  }

  /**
   * Starts the work that a change of the definitions needs outside this group's log: asking the
   * other groups, or deleting documents. The arguments are those of `Engine.write`.
   * @returns null if there is no such work left, so that the command is proposed like any other.
   * @throws CommandError if that work has failed, or if the definition does not fit.
   */
  startChange(
    client: Client,
    spec: CommandSpec,
    db: number,
    args: Args,
    user: string | null,
    wait?: DiskWait,
  ): WriteOutcome | null {
    const { isCoordinated = false } = client;
    const outcome = isCoordinated ? null : this.groups.startChange(client, spec, db, args, wait);
    if (outcome !== null) return outcome;
    this.indexer.definitionMemory.admit([{ spec, args }]);
    if (isCoordinated || !deletesDocuments(spec, args)) return null;
    return this.deleteFirst(client, args, user, wait) ? null : "waiting";
  }

  /**
   * Decides whether the indexes can absorb a write now.
   * @returns false if the client must wait, and then repeat its command.
   * @throws CommandError if the write is refused.
   */
  admitWrite(spec: CommandSpec, db: number, args: Args, wait?: DiskWait): boolean {
    if (spec.code === movedKeys.code) return this.admitMigrated(arrivingKeys(args), wait);
    return !this.restrictsWrites || this.admitKeys([{ spec, db, args }], wait, "");
  }

  /**
   * A slot migration delivers documents faster than they are indexed. Once the memory may run out,
   * each batch therefore waits until the earlier ones are indexed, and their size is known.
   */
  private admitMigrated(keys: readonly Buffer[], wait: DiskWait | undefined): boolean {
    const { indexer } = this;
    const found = keys.flatMap((key) => [...indexer.prefixes.find(key, 0, key.length)]);
    const affected = [...new Set(found)].filter(({ index }) => index !== null);
    if (affected.length === 0) return true;
    const isTight = this.bytes > this.deps.settings.searchBytesMax / 2;
    const isDecided = (): boolean =>
      !affected.some((local) =>
        isTight ? local.isBuilt && local.isBehind : indexer.lagging.includes(local),
      );
    if (!isDecided() && wait !== undefined && this.park(wait, isDecided)) return false;
    if (indexer.isFull) throw errorReply("OOM", "SEARCH_MEMORY_FULL");
    return true;
  }

  /** Like `admitWrite`, for a transaction. */
  admitTransaction(requests: readonly Request[], wait?: DiskWait): boolean {
    this.groups.admitTransaction(requests);
    if (requests.some(({ spec, args }) => deletesDocuments(spec, args)))
      throw new CommandError(
        `${transactionRefused}FT.DROPINDEX DD is not allowed in a transaction`,
      );
    if (requests.some(({ spec }) => spec?.changesIndexes)) this.admitDefinitions(requests);
    return !this.restrictsWrites || this.admitKeys(requests, wait, transactionRefused);
  }

  private admitDefinitions(transaction: readonly Request[]): void {
    try {
      this.indexer.definitionMemory.admit(transaction);
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      throw new CommandError(transactionRefused + error.message);
    }
  }

  /** @param prefix - Precedes the error if an index has no room. */
  private admitKeys(requests: readonly Request[], wait: DiskWait | undefined, prefix: string) {
    const { indexer } = this;
    const affected = new Set<LocalIndex>();
    let grows = false;
    for (const { spec, db, args } of requests) {
      if (spec === null || !isWrite(spec)) continue;
      const labels = spec.addsLabels?.(args) ? indexer.labels.of(db) : undefined;
      if (labels?.index && !labels.knows(args.bytes(0))) {
        grows = true;
        affected.add(labels);
      }
      if (db !== 0) continue;
      const mayGrow = spec.flags.includes("denyoom") || spec.runsScripts === true;
      for (const key of keysOf(spec, args))
        for (const local of indexer.prefixes.find(key, 0, key.length)) {
          grows ||= mayGrow && local.index !== null;
          affected.add(local);
        }
    }
    // A deletion that the indexer has not processed yet may already have made room.
    const mayGetRoom = (): boolean =>
      indexer.isOutdated || indexer.all.some((local) => local.isBuilt && local.isBehind);
    const isDecided = (): boolean =>
      grows && indexer.isFull
        ? !mayGetRoom()
        : !indexer.lagging.some((local) => affected.has(local));
    if (!isDecided() && wait !== undefined && this.park(wait, isDecided)) return false;
    if (grows && indexer.isFull) throw errorReply(`${prefix}OOM`, "SEARCH_MEMORY_FULL");
    return true;
  }

  /** Starts the deletion for FT.DROPINDEX DD. @returns true once it has succeeded. */
  private deleteFirst(client: Client, args: Args, user: string | null, wait?: DiskWait): boolean {
    if (wait === undefined) throw new CommandError("ERR FT.DROPINDEX DD is not available here");
    if (this.deletion?.wait === wait) {
      const { error } = this.deletion;
      this.deletion = null;
      if (error !== null) throw error;
      return true;
    }
    let found = "";
    const check = checkForDeletion((name) => {
      found = name;
    });
    this.engine().read(check, 0, args, discardReply, client, user, wait);
    if (!wait.isWaiting) this.startDeletion(this.localNamed(found) as LocalIndex, client, wait);
    return false;
  }

  private startDeletion(local: LocalIndex, client: Client, wait: DiskWait): void {
    const { userName } = client;
    const listing = listingOf(local, this.deps, null);
    const finish = (error: unknown): void => {
      this.deletion = { wait, error };
      wait.isWaiting = false;
      wait.resume();
      this.deletion = null;
    };
    // The command itself is audited only if the deletion succeeds.
    const detail = { documentsToDelete: local.index?.documents.count ?? 0 };
    client.audited?.({ event: "command", what: "ft.dropindex", detail });
    wait.isWaiting = true;
    deleteDocuments(this.engine(), listing, { userName }).then(() => finish(null), finish);
  }

  metrics(): SearchMetrics {
    const { all } = this.indexer;
    const sum = (of: (local: LocalIndex) => number | boolean | undefined): number =>
      all.reduce((total, local) => total + Number(of(local) ?? 0), 0);
    return {
      ready: sum(({ isBuilt }) => isBuilt),
      building: sum(({ index, isBuilt }) => index !== null && !isBuilt),
      discarded: sum(({ index, suspension }) => index === null && suspension === null),
      suspended: sum(({ suspension }) => suspension !== null),
      documents: sum(({ index }) => index?.documents.count),
      incomplete: sum(({ index }) => index?.incomplete.size),
      failures: sum(({ index }) => index?.failureCount),
      backlog: sum(({ backlogLength }) => backlogLength),
      cursors: sum(({ cursors }) => cursors.size),
      bytes: totalBytes(all),
      bytesMax: this.deps.settings.searchBytesMax,
    };
  }
}
