/**
 * Loads the records that a write needs before it is proposed. Once a write is in the log it must be
 * applied, and an unreadable record would then halt the node, because every replica must give the
 * same reply. Here the write only fails for one client, and nothing has changed. Hazard: one
 * damaged record and one ordinary write could stop the whole node.
 *
 * A collection with pages loads those that the write will need: the write runs once without
 * changing anything. The random members of SPOP are the exception, because they are not known yet.
 * The same run estimates how many pages the write changes. It is not necessary for a collection of
 * moderate size whose pages are all in memory.
 * @module
 */
import { isStrongroomError } from "../../base/errors.ts";
import type { Watch } from "../../formats/codec/batch.ts";
import type { Args } from "../../state/commands/args.ts";
import {
  type CommandContext,
  type CommandSpec,
  isWrite,
  type KeyPreload,
} from "../../state/commands/command.ts";
import { swapdb } from "../../state/commands/server/swapdb.ts";
import type { Database } from "../../state/keyspace/api.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import { RehearsalKeyspace } from "../../state/keyspace/rehearsal/database.ts";
import type { Pending } from "../../state/keyspace/rehearsal/renamed.ts";
import { existsByIndex, unreadable } from "../../state/keyspace/removal.ts";
import { hasPages, type ResidentSet } from "../../state/keyspace/resident/resident.ts";
import { allPagesBytes } from "../../state/keyspace/types/changed-pages.ts";
import { WholeCollections } from "../../state/keyspace/types/whole-collections.ts";
import type { ScriptRuntime } from "../../state/lua/runtime.ts";
import { discardReply } from "../../state/machine/discard.ts";
import { ScriptPermissions } from "../../state/machine/script-permissions.ts";
import type { Place, WaitingQueue } from "../../state/machine/waiting/queue.ts";
import type { QueuedCommand } from "../api/engine-api.ts";
import { type ChangeEstimate, estimateChange } from "../propose/change-estimate.ts";
import { commandErrorOf } from "./admission.ts";
import { type LoadKeys, RehearsedCommands } from "./rehearsed-commands.ts";

/** A write is applied within this time. The decision must stay valid as long. */
const applyMsMax = 60_000;
/** A write to a larger collection is always rehearsed, because it may change too much. */
const unrehearsedBytesMax = 64 << 20;

/** Tracks submitted writes that were not applied yet. */
export interface PendingWrites extends Pending {
  /** Marks the open batch: it may contain a SWAPDB. */
  swaps(): void;
  /** Marks the open batch: the pages that it needs are in memory, and must stay there. */
  keeps(): void;
  /** Number of unapplied batches that may contain a SWAPDB. */
  readonly swapping: number;
  /** The estimate of the open batch. */
  readonly changeEstimate: ChangeEstimate;
}

export class WritePreloader implements KeyPreload {
  private readonly databases: Databases;
  private readonly resident: ResidentSet;
  private readonly contexts: readonly CommandContext[];
  private readonly pending: PendingWrites;
  private readonly waiting: WaitingQueue;
  /** Destinations of waiting clients that were looked up for the current write. */
  private readonly targets = new Set<string>();
  /** Keys of the current write for which clients wait. */
  private readonly awaited: Place[] = [];
  private nowMs = 0;
  readonly rehearsal: RehearsalKeyspace;
  private readonly scripts: RehearsedCommands;
  private readonly whole: WholeCollections;
  /** Entry of a collection that the current write uses, and whose pages may be on disk. Or 0. */
  private paged = 0;
  /** Estimated bytes of the pages that the last write or transaction will change. */
  private changedBytes = 0;
  /** False while memory is full: pages will be evicted, so writes must not rely on them. */
  hasRoom = true;
  /** True if a pending SWAPDB may exchange databases. Keys are then looked up in all of them. */
  private everywhere = false;

  constructor(
    databases: Databases,
    contexts: readonly CommandContext[],
    pending: PendingWrites,
    waiting: WaitingQueue,
    scripts: ScriptRuntime,
  ) {
    this.databases = databases;
    this.resident = databases.resident;
    this.contexts = contexts;
    this.pending = pending;
    this.waiting = waiting;
    this.rehearsal = new RehearsalKeyspace(databases, pending);
    const permissions = new ScriptPermissions(databases);
    const loadKeys: LoadKeys = (spec, parsed, db, args) => {
      databases.collections.reset();
      this.loadFor(spec, parsed, db, args);
      databases.collections.reset();
    };
    this.scripts = new RehearsedCommands(scripts, permissions, this.rehearsal, loadKeys);
    this.whole = new WholeCollections(databases.resident);
  }

  /** The user whose permissions apply to the scripts of the next writes. */
  set user(name: string | null) {
    this.scripts.permissions.begin(name, null);
  }

  /**
   * Loads the records for one write, and adds its change to the estimate of the open batch.
   * @param parsed - The result of `spec.parse` for `args`.
   * @param nowMs - Time for reads.
   * @returns whether more keys are in memory than before.
   * @throws CommandError if a needed record cannot be read. The write must not be proposed then.
   */
  load(spec: CommandSpec, parsed: unknown, db: number, args: Args, nowMs: number): boolean {
    const { entries } = this.resident;
    const before = entries.count;
    this.begin(nowMs);
    try {
      this.loadFor(spec, parsed, db, args);
    } catch (error) {
      throw this.refusal(error, "ERR ");
    }
    const { changeEstimate } = this.pending;
    changeEstimate.bytes += this.changedBytes;
    estimateChange(changeEstimate, this.databases, spec, db, args, parsed);
    return entries.count > before;
  }

  /** The same for a transaction, also for its watched keys. @throws CommandError */
  loadMany(commands: readonly QueuedCommand[], watches: readonly Watch[], nowMs: number): void {
    const writes = parseWrites(commands);
    this.begin(nowMs);
    try {
      for (const { database, key } of watches) this.ask(database, key, 0, key.length);
      for (const { spec, parsed, db, args } of writes) this.loadFor(spec, parsed, db, args);
    } catch (error) {
      throw this.refusal(error, "EXECABORT Transaction discarded because of: ");
    }
    const { changeEstimate } = this.pending;
    changeEstimate.bytes += this.changedBytes;
    for (const { spec, parsed, db, args } of writes)
      estimateChange(changeEstimate, this.databases, spec, db, args, parsed);
  }

  /** Forgets the renames of a refused write. @returns the error for its client. */
  private refusal(error: unknown, prefix: string): unknown {
    this.rehearsal.renamed.clear();
    return commandErrorOf(error, prefix);
  }

  private begin(nowMs: number): void {
    this.nowMs = nowMs;
    this.everywhere = this.pending.swapping > 0;
    if (this.targets.size > 0) this.targets.clear();
    this.changedBytes = 0;
  }

  private loadFor(spec: CommandSpec, parsed: unknown, db: number, args: Args): void {
    if (spec.readsNothing?.(parsed) === true) return;
    this.paged = 0;
    if (this.awaited.length > 0) this.awaited.length = 0;
    if (spec.preload !== undefined) spec.preload(this.contexts[db], parsed, this);
    else this.loadAll(spec, db, args);
    if (spec.runsScripts) {
      this.loadForScript(spec, parsed, db);
      return;
    }
    if (this.paged !== 0) {
      if (spec.changes !== "replaces") this.loadPages(spec, parsed, db, args);
      if (this.awaited.length > 0) this.loadForWaiting();
      this.whole.inspect(this.paged);
    }
    if (spec !== (swapdb as CommandSpec)) return;
    this.pending.swaps();
    this.everywhere = true;
    // Any key that a client waits for may exist in the other database.
    for (const { database, key } of this.waiting.awaited()) this.ask(database, key, 0, key.length);
  }

  /** Runs a write without changing anything, which loads the pages that it needs. */
  private loadPages(spec: CommandSpec, parsed: unknown, db: number, args: Args): void {
    const { databases, everywhere, rehearsal } = this;
    databases.nowMs = this.nowMs;
    databases.counting = false;
    for (let number = 0; number < databases.databaseCount; number++) {
      if (number !== db && !everywhere) continue;
      databases.collections.reset();
      rehearsal.changes.begin(args.end(args.count - 1) - args.start(0));
      try {
        const context = { keyspace: rehearsal, db: rehearsal.database(number) };
        spec.run(context, parsed, discardReply);
      } catch (error) {
        // The command itself will reply with any other error.
        if (isStrongroomError(error)) throw error;
      } finally {
        rehearsal.changes.end();
      }
      this.changedBytes += rehearsal.changes.bytes;
    }
  }

  /** Runs a script without changing anything, unless all records are in memory anyway. */
  private loadForScript(spec: CommandSpec, parsed: unknown, db: number): void {
    const { databases, resident, scripts } = this;
    scripts.scripts.prepare();
    if (resident.holds === "all") return;
    databases.nowMs = this.nowMs;
    databases.counting = databases.accesses.noting = false;
    databases.isScripted = true;
    try {
      spec.run(scripts.context(db), parsed, discardReply);
    } catch (error) {
      if (isStrongroomError(error)) throw error;
    } finally {
      databases.isScripted = false;
    }
  }

  /** Loads what the clients will read that the write wakes. One client of each group is enough. */
  private loadForWaiting(): void {
    const { awaited, contexts, databases, waiting } = this;
    databases.nowMs = this.nowMs;
    databases.counting = false;
    databases.collections.reset();
    for (const place of awaited) {
      const seen = new Set<string>();
      for (const { spec, parsed } of waiting.at(place)) {
        const { preload, rivals } = spec.waits;
        const name = rivals?.(parsed);
        if (preload === undefined || name === undefined || seen.has(name)) continue;
        seen.add(name);
        preload(contexts[place.database], parsed, place.key);
      }
    }
  }

  private loadAll(spec: CommandSpec, db: number, args: Args): void {
    const { first, last, step } = spec.keys;
    if (first === 0) return;
    const end = Math.min(last < 0 ? args.count + last : last - 1, args.count - 1);
    for (let n = first - 1; n <= end; n += step)
      this.ask(db, args.buffer, args.start(n), args.end(n));
  }

  read({ number }: Database, key: Buffer): void {
    this.ask(number, key, 0, key.length);
  }

  deletes({ number }: Database, key: Buffer): void {
    try {
      this.ask(number, key, 0, key.length);
    } catch (error) {
      if (!isStrongroomError(error, ...unreadable) || !this.isKnown(number, key)) throw error;
    }
  }

  private ask(db: number, buffer: Buffer, start: number, end: number): void {
    const { ids } = this.databases;
    if (!this.everywhere) this.lookup(ids[db], buffer, start, end);
    else for (const id of ids) this.lookup(id, buffer, start, end);
    if (!this.rehearsal.renamed.isEmpty) this.askRenamed(db, buffer.subarray(start, end));
    if (this.waiting.size === 0) return;
    this.askTargets(db, buffer, start, end);
    const place = this.waiting.place(db, buffer, start, end);
    if (place !== undefined) this.awaited.push(place);
  }

  /** An earlier write may give another key this name. */
  private askRenamed(db: number, key: Buffer): void {
    const from = this.rehearsal.renamed.find(db, key);
    if (from !== key) this.lookup(this.databases.ids[db], from as Buffer, 0, from.length);
  }

  /** A write to this key may serve clients that wait in BLMOVE, which change another key. */
  private askTargets(db: number, buffer: Buffer, start: number, end: number): void {
    for (const target of this.waiting.targets(db, buffer, start, end)) {
      const name = `${db} ${target.toString("latin1")}`;
      if (this.targets.has(name)) continue;
      this.targets.add(name);
      this.ask(db, target, 0, target.length);
    }
  }

  private lookup(keyspace: number, buffer: Buffer, start: number, end: number): void {
    const { resident } = this;
    const id = resident.lookup(keyspace, buffer, start, end, this.nowMs);
    if (id === 0 || !hasPages(resident.entries, id)) return;
    const isWhole = this.hasRoom && resident.pages.isWhole(id);
    if (isWhole && allPagesBytes(resident.entries, id) <= unrehearsedBytesMax) this.pending.keeps();
    else this.paged = id;
  }

  /** True if the index alone shows whether the key will exist. */
  private isKnown(db: number, key: Buffer): boolean {
    const { resident, databases, nowMs } = this;
    const until = nowMs + applyMsMax;
    const known = (id: number): boolean =>
      existsByIndex(resident, id, key, 0, key.length, nowMs, until) !== null;
    return this.everywhere ? databases.ids.every(known) : known(databases.ids[db]);
  }
}

/** The writes of a transaction whose arguments are valid. The others reply with an error. */
function parseWrites(commands: readonly QueuedCommand[]) {
  const writes: { spec: CommandSpec; parsed: unknown; db: number; args: Args }[] = [];
  for (const { spec, db, args } of commands) {
    if (spec === null || !isWrite(spec)) continue;
    try {
      writes.push({ spec, parsed: spec.parse(args), db, args });
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
    }
  }
  return writes;
}
