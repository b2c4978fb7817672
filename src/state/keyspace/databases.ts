/**
 * The databases of a group. SELECT numbers map to keyspace ids. SWAPDB exchanges two ids and
 * FLUSHDB assigns a new id, so both take O(1) whatever the number of keys.
 * @module
 */

import { assertInteger } from "../../base/assert.ts";
import { type Feature, hasFeature, thisBuild } from "../../base/feature-level.ts";
import type { KeyCatalog, Keyspace } from "./api.ts";
import type { Budget } from "./budget.ts";
import { commandPrice } from "./budget.ts";
import { Draws } from "./draws.ts";
import { databasesDefault, databasesMax, EncodingLimits } from "./encoding-limits.ts";
import { CommandError } from "./errors.ts";
import type { Execution } from "./execution.ts";
import { ImpliedEvents, type KeyEventListener } from "./implied-events.ts";
import { dropAllIndexes } from "./index-rows.ts";
import { InternalDatabase, internalKeyspace } from "./internal-database.ts";
import { KeyspaceMarks } from "./marks.ts";
import { type HashSecret, hashSecret } from "./pages/hash.ts";
import { AccessRecorder } from "./resident/access.ts";
import { isAmong } from "./resident/eviction.ts";
import { KeyPrefetch } from "./resident/key-prefetch.ts";
import type { ResidentSet } from "./resident/resident.ts";
import { ResidentDatabase, type SharedState } from "./resident-database.ts";
import { ScriptCatalog } from "./script-catalog.ts";
import { SlotState } from "./slots/state.ts";
import { dropCopies } from "./slots/steps.ts";
import { StoredRows } from "./stored-rows.ts";
import { TimedHashes } from "./timed-hashes.ts";
import { Collections } from "./types/collections.ts";

/**
 * Hazard: the ids above this one belong to the databases beyond the default count, and to the
 * internal database. A flush that assigned one of them would give clients that database's keys.
 */
export const keyspaceIdsMax = 0x7000_0000;

/** The keyspace id of a database that has never been flushed or swapped. */
export const firstIdOf = (number: number): number =>
  number < databasesDefault ? number + 1 : keyspaceIdsMax + number;

export class Databases implements Keyspace, SharedState {
  /** All keys known to this node. */
  private readonly catalog: KeyCatalog;
  /** The equivalent catalog for scripts that run in log entries. */
  readonly scriptCatalog: ScriptCatalog;
  readonly execution: Execution;
  readonly resident: ResidentSet;
  readonly prefetch: KeyPrefetch;
  /** Keyspace id of each possible database. */
  readonly allIds = Uint32Array.from({ length: databasesMax }, (_, n) => firstIdOf(n));
  private usedIds = this.allIds.subarray(0, databasesDefault);
  nextId = databasesDefault + 1;
  /** Keyspace ids that FLUSHDB has replaced and whose records have not been reclaimed yet. */
  droppedKeyspaces: number[] = [];
  /** True if the mapping has changed. The node makes the mapping durable, then clears the flag. */
  changed = true;
  private remappings = 0;
  /** The changes that were made through `Database.incidentally`. */
  incidentalChanges = 0;
  /** True if the next command is the first one of the current entry. Set before each command. */
  firstInEntry = false;
  /** If the resident set exceeds this size, GET caches a value only if it is read again soon. */
  fullBytes = Number.POSITIVE_INFINITY;
  readonly accesses: AccessRecorder;
  /** Number of keyspace hits and misses. */
  hits = 0;
  misses = 0;
  private readonly views: ResidentDatabase[] = [];
  /** Replicated data that commands cannot access directly. */
  readonly internal: ResidentDatabase;
  /**
   * Called after SWAPDB with the two databases, and after FLUSHDB with the same database as both
   * arguments. Null if no client is blocked.
   */
  remappedKeys: ((one: number, other: number) => void) | null = null;

  /**
   * The replica's control state. Only a control entry changes the level there, so an
   * entry sees the level at its place in the log, and a read sees the level of the data it reads.
   */
  readonly control: { readonly featureLevel: number };
  readonly limits = new EncodingLimits();
  readonly users: StoredRows;
  readonly slots: StoredRows;
  readonly erasures: StoredRows;
  readonly backup: StoredRows;
  readonly indexes: StoredRows;
  readonly marks: KeyspaceMarks;
  readonly collections: Collections;
  /** Receives keyspace events. Null if there are no subscribers. */
  listener: KeyEventListener | null = null;
  readonly implied = new ImpliedEvents(this);
  readonly timedHashes = new TimedHashes(this);
  readonly draws: Draws;
  /** Orders the members of collections by their hashes, in the same way on every replica. */
  readonly orderSecret: HashSecret;

  /**
   * @param orderSeed - A secret 32-bit value that is the same on all replicas and never changes.
   */
  constructor(
    resident: ResidentSet,
    directory: KeyCatalog,
    orderSeed = 0,
    control = { featureLevel: thisBuild.initialLevel },
  ) {
    this.control = control;
    const secret = hashSecret(orderSeed);
    this.orderSecret = secret;
    this.execution = resident.execution;
    this.accesses = new AccessRecorder(resident.entries);
    this.collections = new Collections(resident, secret, this);
    this.draws = new Draws(secret);
    this.resident = resident;
    this.catalog = directory;
    this.scriptCatalog = new ScriptCatalog(directory, this);
    this.prefetch = new KeyPrefetch(resident, this.allIds);
    for (let n = 0; n < databasesMax; n++) this.views.push(new ResidentDatabase(this, n));
    this.internal = new InternalDatabase(this, -1);
    this.marks = new KeyspaceMarks(this.internal);
    const begin = (): void => this.beginCommand(false);
    this.users = new StoredRows("users", this.internal, begin);
    this.slots = new StoredRows("slots", this.internal, begin);
    this.erasures = new StoredRows("erasures", this.internal, begin);
    this.backup = new StoredRows("backup", this.internal, begin);
    this.indexes = new StoredRows("indexes", this.internal, begin);
  }

  has(feature: Feature): boolean {
    return hasFeature(this.control.featureLevel, feature);
  }

  /**
   * Grows with each change to what a flush writes, unless it is incidental. It can only be compared
   * within one entry.
   */
  get changes(): number {
    return this.resident.changes + this.remappings + this.limits.changes - this.incidentalChanges;
  }

  get databaseCount(): number {
    return this.limits.databases;
  }

  /** Keyspace id of each database. */
  get ids(): Uint32Array {
    const { databases } = this.limits;
    if (this.usedIds.length !== databases) this.usedIds = this.allIds.subarray(0, databases);
    return this.usedIds;
  }

  get directory(): KeyCatalog {
    return this.execution.isScripted ? this.scriptCatalog : this.catalog;
  }

  get budget(): Budget {
    return this.execution.budget;
  }

  get nowMs(): number {
    return this.execution.nowMs;
  }

  database(number: number): ResidentDatabase {
    return this.views[number];
  }

  numberOf(keyspaceId: number): number {
    return this.ids.indexOf(keyspaceId);
  }

  beginCommand(isRead: boolean, touches = true): void {
    const { execution } = this;
    execution.beginCommand(isRead, touches);
    this.accesses.beginCommand();
    this.collections.reset();
    this.implied.begin();
    this.resident.reportedId = 0;
    this.draws.begin(isRead && !execution.isScripted, this.resident.index, this.resident.ordinal);
  }

  random(bound: number): number {
    return this.draws.next(bound);
  }

  count(found: boolean): void {
    if (found) this.hits++;
    else this.misses++;
  }

  isLive(keyspace: number): boolean {
    return keyspace === internalKeyspace || isAmong(this.ids, keyspace);
  }

  flush(first: number, count = 1): void {
    this.execution.assertApplying();
    if (this.nextId + count > keyspaceIdsMax && this.has("checked-counters"))
      throw new CommandError(
        "ERR this database cannot be flushed any more often, so nothing was deleted. " +
          "Use SCAN and UNLINK, or import the data into a new database",
      );
    for (let database = first; database < first + count; database++) this.empty(database);
  }

  private empty(database: number): void {
    assertInteger(database, { min: 0, max: this.databaseCount - 1 });
    if (this.has("time-series")) this.marks.clear(this.ids[database]);
    this.droppedKeyspaces.push(this.ids[database]);
    this.ids[database] = this.nextId++;
    this.resident.eviction.keyspaceDropped();
    const slots = new SlotState(this.slots.all);
    for (const { name, to } of dropCopies(slots)) this.slots.set(name, to);
    // The drop spreads to the other groups, which emptying a group without slots must not cause.
    if (database === 0 && slots.owned.includes(1)) dropAllIndexes(this.indexes);
    this.remapped();
    this.remappedKeys?.(database, database);
  }

  swap(one: number, other: number): void {
    this.execution.assertApplying();
    const id = this.ids[one];
    this.ids[one] = this.ids[other];
    this.ids[other] = id;
    this.remapped();
    this.remappedKeys?.(one, other);
  }

  forgetDeletions(): void {
    if (this.has("erased-watch-filter")) this.resident.deletions.noteAll(this.resident.index);
  }

  /**
   * Marks every key as possibly deleted, because FLUSHDB and SWAPDB do not log per-key deletions.
   * If the command is the first of its entry, the previous index is enough: a key that was absent
   * before the entry is still absent, and no value was visible in between.
   */
  private remapped(): void {
    const { deletions, index } = this.resident;
    this.budget.charge(commandPrice.remapping);
    deletions.noteAll(this.firstInEntry ? index - 1 : index);
    this.changed = true;
    this.remappings++;
    this.resident.changeObservers.allChanged();
    this.resident.watches?.remapped();
  }
}
