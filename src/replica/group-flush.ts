/**
 * Connects a group with its flusher. It tells the flusher when a run may begin, adds the control
 * records to the run, and truncates the log after it. After a failed flush it refuses writes or
 * halts the group.
 * @module
 */

import { assert } from "../base/assert.ts";
import type { LogIndex } from "../base/brand.ts";
import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import { pinnedBytesFor } from "../base/memory-budget.ts";
import type { Clock, Scheduler } from "../base/ports.ts";
import { type ControlRow, takeChangedRecords } from "../control/records.ts";
import { rowText } from "../control/row-text.ts";
import type { PhysicalKeys } from "../crypto/physical-keys.ts";
import { blockBytes } from "../formats/files/framing.ts";
import type { Databases } from "../state/keyspace/databases.ts";
import {
  deletionsRecord,
  keyspacesRecord,
  limitsRecord,
  tableDeletions,
  tableKeyspaces,
  tableLimits,
  tableTime,
  timeRecord,
} from "../state/machine/records.ts";
import type { CommitMeta, RunBuilder, Store } from "../storage/store/store.ts";
import { fileSizesOf } from "./flush/file-sizes.ts";
import type { FlusherDeps, FlushLimits } from "./flush/flusher.ts";
import { nodeRow } from "./keystate/local-records.ts";
import type { ReplicaParts } from "./parts.ts";
import type { NodeKeyCatalog } from "./records/key-catalog.ts";
import { flushLimitsOf } from "./settings.ts";

const empty = Buffer.alloc(0);

interface FlushExtras {
  readonly catalog: NodeKeyCatalog;
  /** True if the store has the row with this node's id. */
  readonly storesNodeId: boolean;
  /** True while the memory limit depends on a flush. */
  needsFlush(): boolean;
  /** Called when a flush has finished. */
  ended(): void;
}

export class GroupFlush implements FlusherDeps {
  readonly databases: Databases;
  readonly store: Store;
  readonly keys: PhysicalKeys;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly limits: FlushLimits;
  private readonly group: ReplicaParts;
  private readonly extras: FlushExtras;
  private hasNodeRow: boolean;
  /**
   * Changed control records that are not durable yet. Those in `carried` are part of the current
   * run.
   */
  private readonly unflushed: ControlRow[] = [];
  private carried = 0;
  /** Ids of the dropped keyspaces whose removal the current run persists. */
  private dropped: number[] = [];

  constructor(group: ReplicaParts, extras: FlushExtras) {
    const { clock, scheduler, options, disk, settings } = group.node;
    this.group = group;
    this.extras = extras;
    this.hasNodeRow = extras.storesNodeId;
    this.databases = group.databases;
    this.store = group.store;
    this.keys = group.keys;
    this.clock = clock;
    this.scheduler = scheduler;
    const limits = flushLimitsOf(options, fileSizesOf(disk, options).segmentBytes);
    this.limits = { pinnedBytes: pinnedBytesFor(settings.memoryBytes), ...limits };
  }

  cacheBytes(): number {
    return this.group.indexBudget.cacheBytes;
  }

  mayFlush(): boolean {
    const { machine, executor, storageKeys, entryGuard } = this.group;
    // The log may still decide that the omitted entries are valid.
    if (entryGuard.omittedFrom !== 0) return false;
    return !machine.midEntry && !executor.effectsPending && !this.halted() && storageKeys.mayWrite;
  }

  halted(): boolean {
    const { state, storageKeys } = this.group;
    // A waiting node cannot register its store.
    return state.haltedBy !== null || (state.waitReason !== null && !storageKeys.mayWrite);
  }

  hurried(): boolean {
    return this.group.space.needsFlush || this.extras.needsFlush();
  }

  appliedBytes(): number {
    const { machine } = this.group;
    // Each entry of the embedded log starts a new block.
    return machine.appliedBytes + machine.appliedIndex * blockBytes;
  }

  hasUncommittedEntries(): boolean {
    return this.group.machine.appliedIndex > this.store.durable.appliedIndex;
  }

  commit(): CommitMeta {
    const { machine, control, entryGuard } = this.group;
    assert(!machine.midEntry, "a flush must begin between two entries");
    assert(entryGuard.omittedFrom === 0, "a flush must wait for the verdict on omitted entries");
    assert(
      machine.appliedIndex >= this.store.durable.appliedIndex,
      "the commit is older than the store",
    );
    return {
      appliedIndex: machine.appliedIndex,
      logDigest: control.logDigest,
      commitTs: (BigInt(machine.timeMs) << 16n) | BigInt(machine.timeLogical),
    };
  }

  controls(run: RunBuilder): void {
    const { group, unflushed, databases } = this;
    const { machine } = group;
    for (const record of takeChangedRecords(group.control))
      unflushed.push({ ...record, value: rowText(record.value) });
    unflushed.push(...group.rewrites.takeChanged(), ...group.requests.takeChanged());
    if (!this.hasNodeRow) unflushed.push(nodeRow(group.node.identity.id));
    this.hasNodeRow = true;
    this.carried = 0;
    this.addControls(run, group.reclaimer.takeChanged());
    run.control(tableTime, false, empty, timeRecord(machine));
    const { deletions } = databases.resident;
    if (deletions.changed) run.control(tableDeletions, false, empty, deletionsRecord(machine));
    deletions.changed = false;
    const { limits } = databases;
    if (limits.changed) run.control(tableLimits, false, empty, limitsRecord(machine));
    limits.changed = false;
    run.control(tableKeyspaces, false, empty, keyspacesRecord(machine));
    this.dropped = databases.droppedKeyspaces.slice();
  }

  replaced(physical: Buffer, at: number): void {
    this.group.reclaimer.replaced(physical, at);
  }

  controlsAfter(run: RunBuilder): void {
    this.addControls(run, this.group.reclaimer.takeReplaced());
  }

  /** Adds rows. If the run fails, they are carried over to the next one. */
  private addControls(run: RunBuilder, rows: readonly ControlRow[]): void {
    this.unflushed.push(...rows);
    for (; this.carried < this.unflushed.length; this.carried++) {
      const { table, deleted, key, value } = this.unflushed[this.carried];
      run.control(table, deleted, key, value);
    }
  }

  /** A full log fails the run just as a full store does, so that it is retried later. */
  untilLogged(): Promise<void> | null {
    const refuse = (cause: unknown): never => {
      if (!isStrongroomError(cause, "LOG_DISK_FULL")) throw cause;
      throw new StrongroomError("STORE_DISK_FULL", "", { cause });
    };
    return this.group.log.untilDurable?.().catch(refuse) ?? null;
  }

  flushed(index: number): void {
    const { group, databases } = this;
    const { store, log } = group;
    assert(index <= store.durable.appliedIndex, "the log would lose entries that are not flushed");
    this.unflushed.splice(0, this.carried);
    this.extras.catalog.flushed();
    for (const id of this.dropped)
      if (store.count(id) > 0 || store.recordsOf(id) > 0) store.dropKeyspace(id);
    databases.droppedKeyspaces.splice(0, this.dropped.length);
    if (group.proposer.refusing !== null && group.state.isServing && !this.halted())
      group.proposer.refuse(group.state.notLeader);
    log.truncate((index + 1) as LogIndex).catch((error: Error) => {
      group.node.alarm("log-truncate", error);
    });
  }

  idle(): void {
    this.extras.ended();
    this.group.proposer.wake();
  }

  failed(error: Error): void {
    const { applier, engine, proposer, node, flusher, space } = this.group;
    node.alarm("flush-failed", error);
    this.databases.resident.deletions.changed = true;
    this.databases.limits.changed = true;
    const code = error instanceof StrongroomError ? error.code : null;
    if (code === "STORE_DISK_FULL") {
      space.full();
      // Refuse even deletes once the unflushed data has reached its memory limit.
      if (!this.halted() && flusher.backpressure) proposer.refuse(error);
      engine.progressed();
    } else if (code !== "STORE_CLOSED") applier.halt(error);
  }
}
