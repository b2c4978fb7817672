/**
 * Keeps this node's indexes equal to the replicated definitions and to the data. It observes the
 * keys that log entries change, and indexes them afterwards in short slices. Hazard: the observer
 * also sees the other databases, including the internal one with the users' credentials, so it
 * accepts only the keyspace of database 0. See docs/design/search.md#indexes.
 * @module
 */

import { isDeepStrictEqual } from "node:util";
import type { Alarm } from "../../base/alarm.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports.ts";
import { Budget } from "../../state/keyspace/budget.ts";
import type { ChangeObserver } from "../../state/keyspace/resident/ports.ts";
import type { DocumentReader } from "../../state/search/documents/document.ts";
import { keyBytesMax, SearchIndex } from "../../state/search/index/search-index.ts";
import { IndexCatalog } from "../../state/search/schema/catalog.ts";
import { Schema } from "../../state/search/schema/schema.ts";
import type { VectorKernels } from "../../state/search/vectors/kernels.ts";
import { type Activity, workKind } from "../api/activity.ts";
import type { ActivityFile, Crash } from "../files/activity-file.ts";
import { DefinitionMemory } from "./definition-memory.ts";
import { FairQueue } from "./fair-queue.ts";
import { LabelIndex, LabelIndexes } from "./label-index.ts";
import { type DeferredKeys, LocalIndex, noteUnits, passLength } from "./local-index.ts";
import { indexToCompact, indexToDiscard, isNearLimit, textBytesFor } from "./memory-policy.ts";
import { PrefixTable } from "./prefix-table.ts";
import { StoredDocuments, type StoredDocumentsDeps } from "./stored-documents.ts";
import { crashesOf, suspensionAfter, suspensionForCost, waitsForOthers } from "./suspension.ts";

export interface IndexerDeps extends StoredDocumentsDeps {
  readonly settings: { readonly searchBytesMax: number };
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly alarm: Alarm;
  readonly kernels: VectorKernels;
  readonly options: { readonly searchIndexing?: "on" | "off" | undefined };
  readonly activity: Activity;
  readonly activityFile: Pick<ActivityFile, "crashes">;
  /** See `CommandBlocks.liftedAtMs`. */
  readonly blocks: { readonly liftedAtMs: number };
}

/** The keys in one step of a build, and the cost of reading the name of one. */
const stepKeys = 256;
const nameUnits = 1500;
/** The cost of setting up one field of an empty index, and one prefix. */
const fieldUnits = 2000;
const prefixUnits = 600;
/** The blocks of deadlines that are examined in one step, and the cost of that step. */
const deadlineBlocks = 4;
const deadlineUnits = 50_000;
/** Documents are indexed for this long (about 1 ms) before the next index has its turn. */
const turnUnits = 200_000;
/** The work (about 50 ms) for keys of several indexes, after which further ones are deferred. */
const sharedUnitsMax = 10_000_000;
/** The memory of a deferred key, without its name. */
const deferredKeyBytes = 128;
/** If a follower's time goes back by more than this, expired documents must be indexed again. */
const clockStepMsMax = 5000;
/** Writes are delayed once the backlog of their index has not been empty for this long. */
const lagMsMax = 1000;
/** How often corrupted records are read again, and how many of them, shared among the indexes. */
const rereadMs = 5000;
const rereadRecords = 1024;

const retryMs = 60_000;

/** False for an index of labels. */
const isDefined = (local: LocalIndex): boolean => !(local instanceof LabelIndex);

export class Indexer implements ChangeObserver {
  /** The time that the last call of `advance` saw. */
  advancedAtMs = 0;
  readonly documents: StoredDocuments;
  readonly definitionMemory: DefinitionMemory;
  readonly labels: LabelIndexes;
  /** The indexes that clients have defined, and then those of labels. */
  all: readonly LocalIndex[] = [];
  prefixes = new PrefixTable<LocalIndex>([], () => []);
  /** See `isNearLimit`. */
  isFull = false;
  /** The indexes whose writes are delayed. */
  lagging: readonly LocalIndex[] = [];
  private readonly deps: IndexerDeps;
  /** The state that the indexes were last adjusted to. A version of -1 means never. */
  private readonly seen = {
    version: -1,
    level: 0,
    erasures: 0,
    keyspace: 0,
    bytesMax: 0,
    liftedAtMs: 0,
  };
  /** All builds share one circular pass over the database. A new one joins it at this position. */
  private cursor = 0;
  private readonly queue = new FairQueue();
  /** The work for keys of several indexes since the last `advance`. */
  private sharedUnits = 0;
  /** The earliest monotonic time for the next `reread`. */
  private rereadAtMs = 0;
  /** The batches that still take keys, by the indexes that share them. */
  private readonly openBatches = new Map<readonly LocalIndex[], DeferredKeys>();
  /** Counts the cost of reading records, which must not be limited by a client's budget. */
  private readonly budget = new Budget();

  constructor(deps: IndexerDeps) {
    this.deps = deps;
    this.documents = new StoredDocuments(deps);
    this.labels = new LabelIndexes(deps.databases, this.documents);
    this.definitionMemory = new DefinitionMemory(deps.databases.indexes, deps.settings);
  }

  changed(keyspace: number, buffer: Buffer, start: number, end: number): void {
    if (keyspace !== this.seen.keyspace) return;
    this.note(this.prefixes.find(buffer, start, end), buffer, start, end);
  }

  /**
   * Hazard: one log entry can change a million keys that belong to hundreds of indexes. So only a
   * limited number go directly into the backlogs, and the indexes share one copy of the others.
   */
  private note(indexes: readonly LocalIndex[], buffer: Buffer, start: number, end: number): void {
    if (indexes.length > 1) this.sharedUnits += indexes.length * noteUnits(end - start);
    if (indexes.length > 1 && this.sharedUnits > sharedUnitsMax)
      this.defer(indexes, buffer.subarray(start, end));
    else for (let n = 0; n < indexes.length; n++) indexes[n].note(buffer, start, end);
  }

  private defer(indexes: readonly LocalIndex[], key: Buffer): void {
    if (key.length > keyBytesMax) return;
    let batch = this.openBatches.get(indexes);
    if (batch === undefined) {
      // If all of them are discarded, no `advance` would come to close the batch.
      if (indexes.every(({ index }) => index === null)) return;
      batch = { keys: [], bytes: 0 };
      this.openBatches.set(indexes, batch);
      for (const local of indexes) local.defer(batch);
    }
    batch.keys.push(Buffer.from(key));
    batch.bytes += deferredKeyBytes + key.length;
  }

  /** `synchronize` notices if database 0 has a new keyspace. The others do not matter. */
  allChanged(): void {}

  /** True if `synchronize` has something to do. It is cheap, and reads no records. */
  get isOutdated(): boolean {
    const { databases, settings } = this.deps;
    const { erasures, keyspace, bytesMax } = this.seen;
    if (this.mustReadDefinitions) return true;
    if (this.all.length === 0) return false;
    if (this.seen.liftedAtMs !== this.deps.blocks.liftedAtMs) return true;
    const isSameData = erasures === databases.erasures.version && keyspace === databases.ids[0];
    return !isSameData || bytesMax !== settings.searchBytesMax;
  }

  private get mustReadDefinitions(): boolean {
    const { indexes, control } = this.deps.databases;
    const { version, level } = this.seen;
    return version !== indexes.version || level !== control.featureLevel || this.labels.isOutdated;
  }

  /** True while an index is being built, unless it is a new one that no client relies on yet. */
  get isRebuilding(): boolean {
    // One row holds the version of the definitions.
    if (this.seen.version < 0) return this.deps.databases.indexes.knownSize > 1;
    return this.all.some(({ index, isBuilt, isNew }) => index !== null && !isBuilt && !isNew);
  }

  /**
   * Creates, drops and restarts indexes as needed. Must be called inside a read.
   * @returns the units of work.
   */
  synchronize(): number {
    const { databases, settings, blocks } = this.deps;
    const { seen, documents, budget } = this;
    budget.reset();
    this.openBatches.clear();
    const isClockBack = databases.nowMs + clockStepMsMax < documents.expiredThroughMs;
    if (isClockBack) documents.expiredThroughMs = 0;
    const isAllStale = isClockBack || seen.keyspace !== databases.ids[0];
    const isLifted = seen.liftedAtMs !== blocks.liftedAtMs;
    if (isLifted) for (const local of this.all) local.suspension = null;
    const hasDropped = this.mustReadDefinitions && this.readDefinitions();
    const mayFit =
      hasDropped || isLifted || isAllStale || seen.bytesMax !== settings.searchBytesMax;
    for (const local of this.all) {
      const fits = mayFit && this.fits(local);
      const isInvalid = (isAllStale && isDefined(local)) || local.isStale || (mayFit && !fits);
      if (local.index === null ? fits : isInvalid) this.restart(local);
      local.index?.setTextBytesMax(textBytesFor(settings.searchBytesMax));
      const isErased = seen.erasures !== databases.erasures.version;
      local.cursors.closeExpired(isErased ? Infinity : databases.nowMs);
    }
    seen.keyspace = databases.ids[0];
    seen.erasures = databases.erasures.version;
    seen.bytesMax = settings.searchBytesMax;
    seen.liftedAtMs = blocks.liftedAtMs;
    this.review();
    return budget.used;
  }

  /** @returns true if an index was dropped or changed. */
  private readDefinitions(): boolean {
    const { databases } = this.deps;
    const { indexes, resident, control } = databases;
    const catalog = new IndexCatalog(indexes);
    const former = this.all;
    const defined = catalog.names.map((name) => {
      const text = catalog.textOf(name) as string;
      const known = former.find((local) => local.name === name);
      if (known?.text === text && !this.hasNewMeaning(known)) return known;
      const isNew = known?.isNew ?? this.seen.version >= 0;
      return new LocalIndex(name, text, catalog.definitionOf(name), isNew);
    });
    this.all = [...defined, ...this.labels.update()];
    for (const local of this.all) local.hasCrashed = crashesOf(this.crashes, local, this.all) > 0;
    // If they exhaust memory together, that must happen in a newer one.
    const inOrder = this.all.toSorted(
      (one, other) =>
        Number(one.hasCrashed) - Number(other.hasCrashed) || one.version - other.version,
    );
    for (const local of inOrder)
      if (!former.includes(local) || this.suspensionOf(local) !== null) this.restart(local);
    this.seen.version = indexes.version;
    this.seen.level = control.featureLevel;
    const dropped = former.filter((local) => !this.all.includes(local));
    if (dropped.length > 0 || this.all.length > former.length) {
      const prefixesOf = ({ definition }: LocalIndex) => definition.prefixes;
      this.prefixes = new PrefixTable(defined, prefixesOf);
      this.budget.charge(defined.flatMap(prefixesOf).length * prefixUnits);
    }
    // Any observer slows writes down, so a node without indexes has none.
    if (defined.length > 0) resident.changeObservers.add(this);
    else resident.changeObservers.delete(this);
    for (const local of dropped) local.discard();
    return dropped.length > 0;
  }

  /** A new feature level affects only the indexes whose paths it gives another meaning. */
  private hasNewMeaning({ index, definition }: LocalIndex): boolean {
    const { databases } = this.deps;
    if (index === null || this.seen.level === databases.control.featureLevel) return false;
    const { locations } = new Schema(definition, this.budget, databases);
    return !isDeepStrictEqual(index.schema.locations, locations);
  }

  private fits(local: LocalIndex): boolean {
    return !isDefined(local) || this.definitionMemory.fits(local.name);
  }

  /**
   * Builds a discarded index of labels again, at most once a minute. Unlike other indexes, it
   * cannot be dropped and created to show that it may fit now.
   */
  retry(local: LabelIndex): void {
    const nowMs = this.deps.clock.monotonicMs();
    if (local.index !== null || nowMs < local.retriesAtMs) return;
    local.retriesAtMs = nowMs + retryMs;
    local.isNew = true;
    this.restart(local);
  }

  private restart(local: LocalIndex): void {
    if (local.suspension !== null) return;
    const suspension = this.suspensionOf(local);
    if (suspension !== null) this.suspend(local, suspension);
    else if (!this.fits(local)) this.discard(local);
    else this.workOn(local, () => this.beginBuild(local));
  }

  private get crashes(): Crash[] {
    const { activityFile, blocks } = this.deps;
    return activityFile.crashes.filter(({ atMs }) => atMs > blocks.liftedAtMs);
  }

  private suspensionOf(local: LocalIndex): StrongroomError | null {
    const { options } = this.deps;
    if (options.searchIndexing === "off") return new StrongroomError("SEARCH_INDEXING_OFF");
    return suspensionAfter(this.crashes, local, this.all);
  }

  private suspend(local: LocalIndex, error: StrongroomError): void {
    local.discard();
    local.suspension = error;
    this.deps.alarm("search-index-suspended", error, error.explain());
  }

  /** Names the index as the owner of the work, and confines a bug in it to that index. */
  private workOn(local: LocalIndex, work: () => void): void {
    try {
      this.deps.activity.run(workKind.index, local.version, work);
    } catch (error) {
      if (isStrongroomError(error, "SEARCH_INDEX_DISCARDED")) return;
      if (isStrongroomError(error)) throw error;
      // The index may have been changed halfway, for example because an allocation has failed.
      local.discard();
      this.deps.alarm("search-index-discarded", error as Error);
    }
  }

  private beginBuild(local: LocalIndex): void {
    const { databases, kernels } = this.deps;
    const schema = local.index?.schema ?? new Schema(local.definition, this.budget, databases);
    const index = new SearchIndex(schema, databases.resident.entries.secret, kernels);
    index.memory.approve = () => {
      this.discardExcess();
      if (local.index !== index) throw new StrongroomError("SEARCH_INDEX_DISCARDED");
    };
    index.setTextBytesMax(textBytesFor(this.deps.settings.searchBytesMax));
    local.restart(index);
    this.budget.charge(schema.fields.length * fieldUnits);
  }

  private discard(local: LocalIndex): void {
    local.discard();
    this.deps.alarm("search-index-discarded", new StrongroomError("SEARCH_INDEX_DISCARDED"));
  }

  private discardExcess(): void {
    const next = () => indexToDiscard(this.all, this.deps.settings.searchBytesMax);
    for (let local = next(); local !== null; local = next()) this.discard(local);
  }

  /** Frees all indexes, when the replica stops. */
  close(): void {
    for (const local of this.all) local.discard();
    this.deps.databases.resident.changeObservers.delete(this);
    this.deps.databases.resident.labelObserver = null;
    this.review();
  }

  /**
   * Works on the given indexes in turn, until they are current or the allowance is used up. Must be
   * called inside a read, after `synchronize`.
   * @returns the units of work.
   * @throws StrongroomError if a record cannot be read now. The work so far is kept.
   */
  advance(indexes: readonly LocalIndex[], unitsMax: number): number {
    const { execution, nowMs } = this.deps.databases;
    const { budget } = this;
    budget.reset();
    this.sharedUnits = 0;
    this.advancedAtMs = nowMs;
    const outer = execution.enter("inspect", nowMs, budget);
    this.documents.bypassesCache = true;
    try {
      while (budget.used < unitsMax) {
        const due = indexes.filter(
          (local) => local.hasWork(nowMs) && !local.isStale && !waitsForOthers(local, this.all),
        );
        if (due.length === 0) break;
        const local = this.nextOf(due);
        const { used } = budget;
        this.workOn(local, () => this.step(local, nowMs));
        this.queue.charge(budget.used - used);
        this.review();
      }
      return budget.used;
    } finally {
      execution.leave(outer);
      this.documents.bypassesCache = false;
    }
  }

  /**
   * A document that is split in slices holds ten times its size in the heap, so there is only one
   * at a time. The indexes that might begin another wait, and keep their places in the queue.
   */
  private nextOf(due: readonly LocalIndex[]): LocalIndex {
    const splitting = this.all.find(({ index }) => index?.isSplitting);
    const quick = due.filter(({ index }) => !index?.isCostly);
    const mustWait = splitting !== undefined && quick.length < due.length;
    return this.queue.next(mustWait ? [...quick, splitting] : due);
  }

  private step(local: LocalIndex, nowMs: number): void {
    const index = local.index as SearchIndex;
    const { documents } = index;
    const { budget } = this;
    if (this.openBatches.size > 0) this.openBatches.clear();
    if (local.isBehind) this.indexBacklog(local, index);
    else if (documents.deadlines.earliestMs <= nowMs) {
      documents.deadlines.takeDue(nowMs, deadlineBlocks, (doc) => documents.enqueue(doc));
      budget.charge(deadlineUnits);
    } else if (local instanceof LabelIndex) this.scanLabels(local);
    else this.scan();
    if (!local.isBehind) local.behindSinceMs = null;
    // The shared pass also completes the builds of other indexes, which then get no further step.
    for (const each of this.all) {
      if (each.isBuilt || each.index === null || each.hasWork(nowMs)) continue;
      each.isBuilt = true;
      each.isNew = false;
    }
  }

  private indexBacklog(local: LocalIndex, index: SearchIndex): void {
    const { budget } = this;
    const documents = this.readerOf(local);
    const end = budget.used + turnUnits;
    const wasComplete = index.incomplete.size === 0;
    local.behindSinceMs ??= this.deps.clock.monotonicMs();
    if (local.backlogLength === 0) budget.charge(local.noteDeferred(turnUnits / 4));
    while (local.backlogLength > 0 && budget.used < end) {
      local.documentUnits = index.indexNext(documents);
      budget.charge(local.documentUnits);
    }
    if (wasComplete && index.incomplete.size > 0)
      this.deps.alarm("search-document-incomplete", `the limit is ${index.textBytesMax} bytes`);
    const suspension = suspensionForCost(local, index);
    if (suspension !== null) this.suspend(local, suspension);
  }

  /** Adds the next keys of the database to the backlogs of the indexes that are being built. */
  private scan(): void {
    const page = this.documents.scan(0, BigInt(this.cursor), stepKeys);
    for (const key of page.keys) {
      const indexes = this.prefixes.find(key, 0, key.length).filter((local) => local.isScanning);
      this.note(indexes, key, 0, key.length);
    }
    const next = Number(page.cursor);
    for (const local of this.all.filter((one) => one.isScanning && isDefined(one))) {
      for (const physical of page.skipped) local.skip(physical);
      local.unscanned -= (next || passLength) - this.cursor;
    }
    this.cursor = next;
    this.budget.charge((page.keys.length + 1) * nameUnits);
  }

  /** An index of labels has a pass of its own, because it may belong to any database. */
  private scanLabels(local: LabelIndex): void {
    const page = this.documents.scan(
      local.database,
      BigInt(passLength - local.unscanned),
      stepKeys,
    );
    for (const key of page.keys) local.note(key, 0, key.length);
    for (const physical of page.skipped) local.skip(physical);
    local.unscanned = page.cursor === 0n ? 0 : passLength - Number(page.cursor);
    this.budget.charge((page.keys.length + 1) * nameUnits);
  }

  readerOf(local: LocalIndex): DocumentReader {
    return local instanceof LabelIndex ? local : this.documents;
  }

  get isRereadDue(): boolean {
    const hasGaps = this.all.some((local) => local.hasGaps);
    return hasGaps && this.deps.clock.monotonicMs() >= this.rereadAtMs;
  }

  /**
   * Tries some of the corrupted records again. Hazard: a disk can return wrong bytes only once, or
   * an operator can put back an intact file, and no write then tells the index about the document.
   * Must be called inside a read, after `synchronize`. @throws as `advance`.
   */
  reread(): void {
    if (!this.isRereadDue) return;
    const affected = this.all.filter(({ hasGaps }) => hasGaps);
    const count = Math.ceil(rereadRecords / affected.length);
    const firstOf = <T>(set: Set<T>): T[] => set.values().take(count).toArray();
    let hasHealed = false;
    for (const local of affected) {
      const { skipped, index } = local;
      if (index === null) continue;
      for (const doc of firstOf(index.unreadable)) {
        const key = Buffer.from(index.documents.keyOf(doc));
        local.note(key, 0, key.length);
      }
      for (const physical of firstOf(skipped)) {
        const key = this.documents.keyOfSkipped(physical);
        // A record that is still corrupted moves to the end.
        if (skipped.delete(physical) && key === "corrupted") skipped.add(physical);
        if (key === "corrupted") continue;
        hasHealed = true;
        local.isStale ||= local.hasSkippedMore && skipped.size === 0;
        if (key === null) continue;
        if (!isDefined(local) || this.prefixes.find(key, 0, key.length).includes(local))
          local.note(key, 0, key.length);
      }
    }
    if (!hasHealed) this.rereadAtMs = this.deps.clock.monotonicMs() + rereadMs;
  }

  /** Enforces the memory limit, and decides which writes are refused or delayed. */
  private review(): void {
    const { settings, clock } = this.deps;
    const { all } = this;
    const { searchBytesMax: bytesMax } = settings;
    this.discardExcess();
    const fragmented = indexToCompact(all, bytesMax);
    if (fragmented !== null) this.restart(fragmented);
    this.isFull = isNearLimit(all, bytesMax);
    const behind = all.filter(({ behindSinceMs }) => behindSinceMs !== null);
    const sinceMs = behind.length === 0 ? 0 : clock.monotonicMs() - lagMsMax;
    this.lagging = behind.filter(({ behindSinceMs }) => (behindSinceMs as number) < sinceMs);
  }
}
