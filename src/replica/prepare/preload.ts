/**
 * Prepares a write before it is proposed. Once a write is in the log, every replica must apply it
 * and give the same reply, so an unreadable record would halt the node. Here the write only fails
 * for one client, and nothing has changed yet. Hazard: one corrupted record and one ordinary write
 * could stop the whole node.
 *
 * The parts of this folder, in the order in which a write meets them:
 * - `admission.ts` and `shared-space.ts` refuse it if the node is not the leader or is out of
 *   space.
 * - `plan.ts` decides whether it is proposed at once, after loading its keys, or after a dry run.
 * - This file loads the keys and performs the dry run, which executes the command without changing
 *   anything. The dry run loads the pages of large collections, and measures work and changes.
 * - `dry-run-commands.ts` does the same for the commands that a script calls.
 * - `served-waiters.ts` finds the blocked clients that the write may serve, whose keys count too.
 * - `dependent-writes.ts` detects that a dry run may be inexact because of the writes in flight,
 *   and `page-check.ts` then checks all pages of the collection.
 * - `cold-reads.ts` parks the client while a record is read from the disk. The write then starts
 *   again from the beginning.
 *
 * Lifetimes: the engine has one of each part. Preparation is synchronous, so `WritePreloader`
 * reuses its state: `begin` resets it for a request, and `loadKeys` for a command. What must
 * outlast the request is kept until the write is applied: the estimate and the marks of its batch,
 * and the notes of `DependentWrites`, `ServedWaiters` and the dry-run keyspace.
 *
 * Invariants:
 * - Preparation changes no replicated state, and a refused request leaves no notes behind.
 * - A request that a limit could stop halfway is refused here.
 * - A write that relies on resident pages without reading them marks its batch with `keeps`.
 *
 * See docs/decisions/0080-load-before-propose.md.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports.ts";
import type { Watch } from "../../formats/codec/batch.ts";
import type { Args } from "../../state/commands/args.ts";
import {
  type CommandContext,
  type CommandSpec,
  isWrite,
  type KeyPreload,
} from "../../state/commands/command.ts";
import { payForArguments } from "../../state/commands/dispatch.ts";
import { transactionRefused } from "../../state/commands/errors.ts";
import { stringBytesMax } from "../../state/commands/limits.ts";
import type { CommandRenames } from "../../state/commands/renames.ts";
import type { Database } from "../../state/keyspace/api.ts";
import { Budget, budgetMax, bytePrice, OverBudget, price } from "../../state/keyspace/budget.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import { DryRunKeyspace } from "../../state/keyspace/dry-run/database.ts";
import type { Pending } from "../../state/keyspace/dry-run/renamed.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import type { OuterMode } from "../../state/keyspace/execution.ts";
import { internalKeyspace } from "../../state/keyspace/internal-database.ts";
import { type RequestLimits, widestLimits } from "../../state/keyspace/memory-limits.ts";
import { existsByIndex, unreadable } from "../../state/keyspace/removal.ts";
import { flag } from "../../state/keyspace/resident/entries.ts";
import {
  hasChunks,
  hasPages,
  type ResidentSet,
  typeLongString,
} from "../../state/keyspace/resident/resident.ts";
import { allPagesBytes } from "../../state/keyspace/types/changed-pages.ts";
import { WholeCollections } from "../../state/keyspace/types/whole-collections.ts";
import type { ScriptRuntime } from "../../state/lua/runtime.ts";
import { discardReply } from "../../state/machine/discard.ts";
import type { Residency } from "../../state/machine/fast-path/fast-path.ts";
import { ScriptPermissions } from "../../state/machine/script-permissions.ts";
import { firstOf, type Place, type WaitingQueue } from "../../state/machine/waiting/queue.ts";
import type { Waiter } from "../../state/machine/waiting/waiter.ts";
import type { QueuedCommand } from "../api/engine-api.ts";
import { type ChangeEstimate, estimateChange } from "../propose/change-estimate.ts";
import { commandErrorOf } from "./admission.ts";
import { type AskedChannels, mayCountSubscribers } from "./asked-channels.ts";
import { DependentWrites } from "./dependent-writes.ts";
import { DryRunCommands, type LoadKeys } from "./dry-run-commands.ts";
import { PageCheck } from "./page-check.ts";
import {
  canSkip,
  collectionBytesMax,
  directWideBytesMax,
  isLight,
  isWide,
  mayBeLight,
  planWrite,
  resultPerByteMax,
  unitsPerArgumentMax,
  unitsPerByteMax,
  type WriteMemory,
  type WritePlan,
  type WriteSizes,
} from "./plan.ts";
import { ServedWaiters } from "./served-waiters.ts";

/** Maximum time until a write is applied. The decision must remain valid for that long. */
const applyMsMax = 60_000;
/**
 * While all records are in memory, a dry run may stop after this many units (a few milliseconds).
 */
const briefUnitsMax = 500_000;
/** A request keeps at least this many bytes of its records resident, even if memory is full. */
const keptBytesMin = 4 << 20;
/** Allowance for names and records, in addition to one value of the maximum size. */
const overheadShare = 1 / 512;
/**
 * Fractions of the budget for the dry run of a transaction, and for the dry runs of its scripts.
 */
const transactionShare = 1 / 2;
const scriptsShare = 1 / 8;

/** Tracks submitted writes that have not been applied yet. */
interface PendingWrites extends Pending {
  /** Marks the open batch as possibly containing a SWAPDB. */
  swaps(): void;
  /** Marks the open batch as relying on pages that are in memory and must stay there. */
  keeps(): void;
  /** Number of unapplied batches that may contain a SWAPDB. */
  readonly swapping: number;
  /** The estimate of the open batch. */
  readonly changeEstimate: ChangeEstimate;
  /** Adds to the estimate, but first starts a new batch if the open one would become too large. */
  expect(bytes: number, units: number): void;
}

export class WritePreloader implements KeyPreload {
  private readonly databases: Databases;
  private readonly resident: ResidentSet;
  private readonly contexts: readonly CommandContext[];
  private readonly pending: PendingWrites;
  private readonly waiting: WaitingQueue;
  /** Destinations of waiting clients that were looked up for the current write. */
  private readonly targets = new Set<string>();
  /** Keys of the current write on which clients are blocked. */
  private readonly awaited: Place[] = [];
  private readonly served: ServedWaiters;
  /** Maximum number of elements that the current write may add to a list. */
  private addedMax = 0;
  readonly dryRun: DryRunKeyspace;
  private readonly scripts: DryRunCommands;
  private readonly whole: WholeCollections;
  private readonly dependent: DependentWrites;
  limits: RequestLimits = { workBudget: budgetMax, memory: widestLimits };
  /** Units of dry-run work since the engine last reset this counter. */
  turnUnits = 0;
  /** Meters the dry run of the current request. */
  private readonly budget = new Budget();
  /** True if the current write may scan or copy whole values. */
  private isWide = false;
  private readonly sizes: WriteSizes = {
    argumentCount: 0,
    argumentBytes: 0,
    inTransaction: false,
    namedBytes: 0,
    pagedEntry: 0,
    needsDryRun: false,
  };
  private readonly memory: WriteMemory = {
    isComplete: false,
    hasRoom: true,
    maySwap: false,
    unitsLeft: 0,
    scriptUnitsLeft: 0,
    requestChangeMax: 0,
  };

  constructor(
    databases: Databases,
    contexts: readonly CommandContext[],
    pending: PendingWrites,
    waiting: WaitingQueue,
    scripts: ScriptRuntime,
    clock: Pick<Clock, "monotonicMs"> = { monotonicMs: () => 0 },
  ) {
    this.databases = databases;
    this.resident = databases.resident;
    this.contexts = contexts;
    this.pending = pending;
    this.waiting = waiting;
    this.served = new ServedWaiters(pending);
    this.dryRun = new DryRunKeyspace(databases, pending);
    const permissions = new ScriptPermissions(databases);
    const loadKeys: LoadKeys = (spec, parsed, db, args) => {
      databases.collections.reset();
      this.loadKeys(spec, parsed, db, args);
      // The script's own dry run executes the command in its database.
      if (this.memory.maySwap && this.sizes.pagedEntry !== 0) this.loadElsewhere(spec, args, db);
      this.loadAfter(spec, args);
      databases.collections.reset();
    };
    this.scripts = new DryRunCommands(scripts, permissions, this.dryRun, loadKeys);
    this.dependent = new DependentWrites(new PageCheck(databases.resident, clock), pending);
    this.whole = new WholeCollections(databases.resident);
  }

  get channels(): AskedChannels {
    return this.scripts.subscribers;
  }

  /** See `WriteMemory`. */
  set hasRoom(hasRoom: boolean) {
    this.memory.hasRoom = hasRoom;
  }

  /** The user whose permissions apply to the scripts of the next writes. */
  set user(name: string | null) {
    this.scripts.permissions.begin(name, null);
  }

  /** The names by which those scripts call commands. */
  set renames(renames: CommandRenames) {
    this.scripts.renames = renames;
  }

  /**
   * Loads the records for one write, and adds its change to the estimate of the open batch.
   * @param parsed - The result of `spec.parse` for `args`.
   * @param nowMs - Time for reads.
   * @returns whether more keys are in memory than before.
   * @throws CommandError if a needed record cannot be read. In that case the write must not be
   *   proposed.
   */
  load(spec: CommandSpec, parsed: unknown, db: number, args: Args, nowMs: number): boolean {
    const { entries } = this.resident;
    const before = entries.count;
    const outer = this.begin(nowMs, 1, argumentBytes(args));
    try {
      this.loadFor(spec, parsed, db, args);
    } catch (error) {
      throw this.refusal(error, "ERR ");
    } finally {
      this.end(outer);
    }
    this.dependent.accept();
    const { changed, used } = this.budget;
    const directBytes = isWide(spec) && this.sizes.pagedEntry === 0 ? this.sizes.namedBytes : 0;
    const units = used + Math.min(directBytes, directWideBytesMax) * unitsPerByteMax;
    const expanded = spec.cost.unitsMax?.(parsed) ?? 0;
    if (units + expanded > 0) this.pending.expect(changed, units + expanded);
    estimateChange(this.pending.changeEstimate, this.databases, spec, db, args, parsed);
    return entries.count > before;
  }

  /**
   * Accepts a script or a short write without looking up its keys, if all records are in memory.
   * @returns false if `load` is necessary.
   */
  skips(spec: CommandSpec, parsed: unknown, args: Args): boolean {
    const { resident, pending } = this;
    const bytes = resident.entries.arena.allocationBytesMax;
    if (!canSkip(spec, parsed, args.count, this.holdsAll, bytes)) return false;
    if (spec.runsScripts && this.channels.isNeeded) return false;
    if (spec.runsScripts) this.scripts.scripts.prepare();
    else pending.changeEstimate.bytes += bytes;
    pending.keeps();
    return true;
  }

  /** Returns which short writes the fast path may propose without calling `load`. */
  get residency(): Residency {
    const { resident, memory } = this;
    const isBounded = resident.entries.arena.allocationBytesMax !== Number.POSITIVE_INFINITY;
    if (this.holdsAll && isBounded) return "all";
    // A pending write may assign this key another value, which is not resident.
    if (this.pending.swapping > 0 || !this.dryRun.renamed.isEmpty) return "none";
    return memory.hasRoom ? "keys-and-pages" : "keys";
  }

  /** Like `load`, for a transaction and its watched keys. @throws CommandError */
  loadMany(commands: readonly QueuedCommand[], watches: readonly Watch[], nowMs: number): void {
    const writes = commands.filter(({ spec }) => isWrite(spec)) as readonly Write[];
    const bytes = writes.reduce((sum, { args }) => sum + argumentBytes(args), 0);
    if (watches.length === 0 && this.skipsAll(writes, bytes)) return;
    const outer = this.begin(nowMs, transactionShare, bytes);
    let light = false;
    try {
      for (const { database, key } of watches) this.ask(database, key, 0, key.length);
      light = this.loadLight(writes, bytes);
      if (!light) {
        this.sizes.inTransaction = true;
        this.dependent.beginRequest();
        eachParsed(writes, ({ spec, db, args }, parsed) => this.loadFor(spec, parsed, db, args));
      }
    } catch (error) {
      throw this.refusal(error, transactionRefused);
    } finally {
      this.end(outer);
    }
    this.dependent.accept();
    const count = writes.reduce((sum, { args }) => sum + args.count + 1, 0);
    const { changed, used } = this.budget;
    this.pending.expect(changed, light ? count * price.change : used);
    if (!light) return;
    eachParsed(writes, ({ spec, db, args }, parsed) =>
      estimateChange(this.pending.changeEstimate, this.databases, spec, db, args, parsed),
    );
  }

  /** Like `skips`, for a transaction that would be light even if each key had the largest value. */
  private skipsAll(writes: readonly Write[], bytes: number): boolean {
    const { holdsAll, limits, pending } = this;
    const valueBytes = this.resident.entries.arena.allocationBytesMax;
    let count = 0;
    const areShort = eachParsed(writes, ({ spec, args }, parsed) => {
      count += args.count + 1;
      // A stream's approximate trim is short, but the arguments do not bound what it removes.
      if (!mayBeLight(spec) || spec.preload.appends?.(parsed) === false) return false;
      return canSkip(spec, parsed, args.count, holdsAll, valueBytes);
    });
    if (!areShort || count === 0) return false;
    const changed = writes.length * valueBytes + count * 2 * bytePrice.scattered;
    const units = (bytes + changed) * unitsPerByteMax + count * unitsPerArgumentMax;
    if (changed > limits.memory.entryChangeMax || units > limits.workBudget * transactionShare)
      return false;
    // A batch is proposed at half of an entry's limit, so half of the worst case is enough.
    pending.expect(changed / 2, count * price.change);
    pending.keeps();
    return true;
  }

  /**
   * Loads the keys of a transaction, as long as it stays far below all limits in the worst case.
   * @returns false if the transaction must have a dry run.
   */
  private loadLight(writes: readonly Write[], bytes: number): boolean {
    const { sizes, limits } = this;
    let unitsLeft = this.budget.left - bytes * unitsPerByteMax;
    let largestBytes = 0;
    return eachParsed(writes, ({ spec, db, args }, parsed) => {
      if (!mayBeLight(spec)) return false;
      this.loadKeys(spec, parsed, db, args);
      sizes.namedBytes += spec.cost.resultBytesMin?.(parsed) ?? 0;
      unitsLeft -= (args.count + 1) * unitsPerArgumentMax;
      // The command may scan a value that an earlier one has brought, and that no key has yet.
      if (isWide(spec)) unitsLeft -= largestBytes * unitsPerByteMax;
      largestBytes = Math.max(largestBytes, argumentBytes(args));
      return isLight(sizes, unitsLeft, limits.memory.entryChangeMax);
    });
  }

  /** Discards the state recorded for a refused write. @returns the error for its client. */
  private refusal(error: unknown, prefix: string): unknown {
    this.dryRun.renamed.forgetRequest();
    this.dryRun.changes.forgetRequest();
    return commandErrorOf(error, prefix);
  }

  /**
   * Begins a request.
   * @param share - The share of the budget that it may use.
   * @returns the mode to which `end` returns.
   */
  private begin(nowMs: number, share: number, bytes: number): OuterMode {
    const { budget } = this;
    const { workBudget, memory } = this.limits;
    this.memory.maySwap = this.pending.swapping > 0;
    if (this.targets.size > 0) this.targets.clear();
    this.sizes.inTransaction = false;
    this.sizes.namedBytes = 0;
    this.memory.scriptUnitsLeft = workBudget * scriptsShare;
    this.dryRun.changes.beginRequest();
    this.dependent.beginRequest();
    budget.reset();
    budget.allow(workBudget * share);
    budget.memory = memory;
    budget.allowChanges(bytes + memory.requestChangeMax * (1 + overheadShare));
    return this.databases.execution.enter("dry-run", nowMs, budget);
  }

  private end(outer: OuterMode): void {
    this.databases.execution.leave(outer);
    this.turnUnits += this.budget.used;
    this.dryRun.changes.endRequest();
  }

  /** Loads the keys of a write, and carries out its plan. */
  private loadFor(spec: CommandSpec, parsed: unknown, db: number, args: Args): void {
    this.loadKeys(spec, parsed, db, args);
    if (spec.runsScripts) this.scripts.scripts.prepare();
    const isCounting = spec.runsScripts === true && this.findsChannels(spec, parsed, db, args);
    const plan = isCounting ? "script-dry-run" : this.plan(spec, args);
    if (plan === "script-dry-run") this.runScript(spec, parsed, db);
    else if (plan === "bounded-dry-run") this.runBriefly(spec, args, db);
    else if (plan !== "load-keys") this.run(spec, args, db);
    if (plan === "dry-run-everywhere") this.loadElsewhere(spec, args, db);
    // A script does this for each command that it calls.
    if (!spec.runsScripts) this.loadAfter(spec, args);
  }

  /** @returns true if the script needs a dry run that records the channels it asks about. */
  private findsChannels(spec: CommandSpec, parsed: unknown, db: number, args: Args): boolean {
    const { channels, memory } = this;
    if (!channels.isNeeded) return false;
    if (this.holdsAll) this.pending.keeps();
    if (memory.scriptUnitsLeft <= 0) return false;
    this.databases.collections.reset();
    const source = spec.scriptSource?.(this.contexts[db], parsed) ?? null;
    if (source === null) return false;
    const units = source.length * price.examinedByte;
    memory.scriptUnitsLeft -= units;
    this.turnUnits += units;
    if (!mayCountSubscribers(source)) return false;
    channels.beginScript(args);
    return true;
  }

  private plan(spec: CommandSpec, args: Args): WritePlan {
    const { sizes, memory } = this;
    sizes.argumentCount = args.count;
    sizes.argumentBytes = argumentBytes(args);
    memory.isComplete = this.resident.holds === "all";
    memory.unitsLeft = this.budget.left;
    memory.requestChangeMax = this.limits.memory.requestChangeMax;
    return planWrite(spec, sizes, memory);
  }

  /** Loads the records of the keys that a write refers to. */
  private loadKeys(spec: CommandSpec, parsed: unknown, db: number, args: Args): void {
    this.sizes.pagedEntry = 0;
    this.sizes.needsDryRun = false;
    if (spec.preload.readsNothing?.(parsed) === true) return;
    this.dependent.beginCommand();
    this.isWide = isWide(spec);
    const addsValues = spec.cost.changes === "copies" || spec.preload.moves === "databases";
    this.addedMax = addsValues ? Infinity : args.count;
    if (this.awaited.length > 0) this.awaited.length = 0;
    const { namedBytes } = this.sizes;
    if (spec.preload.keys !== undefined) spec.preload.keys(this.contexts[db], parsed, this);
    else this.loadAll(spec, db, args);
    if (this.waiting.size > 0 && spec.cost.changes === "copies")
      this.askDestinations(spec, db, args);
    this.dependent.endCommand(spec, parsed, this.awaited.length > 0);
    if (spec.cost.stringEnd !== undefined)
      this.admitString(spec.cost.stringEnd(parsed, this.sizes.namedBytes - namedBytes));
  }

  /** Refuses the whole request if a string would reject one of its writes as too long. */
  private admitString(length: number): void {
    const bytesMax = this.limits.memory.requestChangeMax;
    // Above the limit that applies to all nodes, the command itself returns Redis's error.
    if (length > bytesMax && length <= stringBytesMax)
      throw new StrongroomError("STRING_TOO_LONG", `at most ${bytesMax} bytes`);
  }

  /** Loads the records that other commands will need as a result of the write. */
  private loadAfter(spec: CommandSpec, args: Args): void {
    if (this.sizes.pagedEntry !== 0) {
      const wakes = spec.group !== "stream" || spec.preload.wakes === true;
      if (wakes && this.awaited.length > 0) this.loadForWaiting();
      if (!this.holdsAll) this.whole.inspect(this.sizes.pagedEntry);
    }
    if (spec.preload.moves !== "databases") return;
    this.pending.swaps();
    this.memory.maySwap = true;
    // Any key on which a client is waiting may exist in the other database.
    this.dependent.beginCommand();
    for (const database of [args.long(0), args.long(1)])
      for (const { key } of this.waiting.awaited(database)) {
        this.budget.pay(price.key);
        this.ask(database, key, 0, key.length);
      }
    const { pendingWaits } = this.dependent;
    for (let n = 0; n < pendingWaits.length; n++)
      for (const key of pendingWaits.at(n)?.keys ?? []) {
        this.budget.pay(price.key);
        this.ask(0, key, 0, key.length);
      }
    this.dependent.endCommand(spec, null, true);
  }

  /**
   * Runs a write without changing anything, which loads the pages that it needs.
   * @throws OverBudget; StrongroomError if a record cannot be read.
   */
  private run(spec: CommandSpec, args: Args, db: number): void {
    const { databases, dryRun, budget } = this;
    databases.collections.reset();
    dryRun.beginCommand();
    try {
      payForArguments(budget, spec, args);
      spec.run({ keyspace: dryRun, db: dryRun.database(db) }, spec.parse(args), discardReply);
    } catch (error) {
      // The command itself will reply with any other error.
      if (isStrongroomError(error) || error instanceof OverBudget) throw error;
    }
    budget.check();
  }

  private get holdsAll(): boolean {
    return this.resident.holds === "all" && this.memory.hasRoom;
  }

  /**
   * Like `run`, but a long write stops early and is charged the maximum that its key sizes allow.
   */
  private runBriefly(spec: CommandSpec, args: Args, db: number): void {
    const { budget } = this;
    const { namedBytes } = this.sizes;
    const { left } = budget;
    budget.allow(Math.min(left, briefUnitsMax));
    try {
      this.run(spec, args, db);
    } catch (error) {
      if (!(error instanceof OverBudget) || error.limit !== "REQUEST_TOO_LONG") throw error;
      budget.changed = Math.max(budget.changed, namedBytes * resultPerByteMax);
      budget.used = Math.max(budget.used, budget.changed * unitsPerByteMax);
      this.pending.keeps();
    } finally {
      budget.allow(left);
    }
  }

  /** Like `run`, for the other databases, one of which may have been swapped with `db` by then. */
  private loadElsewhere(spec: CommandSpec, args: Args, db: number): void {
    for (let number = 0; number < this.databases.databaseCount; number++)
      if (number !== db) this.run(spec, args, number);
  }

  /**
   * Runs a script without changing anything. The script is not refused if it exhausts its budget,
   * because in a dry run it may loop while it waits for its own changes.
   */
  private runScript(spec: CommandSpec, parsed: unknown, db: number): void {
    const { databases, scripts, budget } = this;
    databases.execution.beginScript();
    const { used, left } = budget;
    budget.allow(this.memory.scriptUnitsLeft);
    try {
      spec.run(scripts.context(db), parsed, discardReply);
    } catch (error) {
      if (isStrongroomError(error)) throw error;
    } finally {
      databases.execution.endScript();
    }
    this.memory.scriptUnitsLeft -= budget.used - used;
    budget.allow(left);
    if (budget.reached?.limit === "COMMAND_CHANGES_TOO_MUCH") throw budget.reached;
  }

  /**
   * Loads the records that the clients woken by the write will read. One client per group is
   * enough.
   */
  private loadForWaiting(): void {
    const { awaited, contexts, databases, waiting } = this;
    databases.collections.reset();
    this.budget.isStrict = true;
    try {
      for (const place of awaited)
        for (const line of waiting.linesAt(place)) {
          const { spec, parsed } = firstOf(line) as Waiter;
          spec.waits.preload?.(contexts[place.database], parsed, place.key);
        }
    } catch (error) {
      // The waiting clients' own budget will stop them too. The write itself is not at fault.
      if (!(error instanceof OverBudget)) throw error;
    } finally {
      this.budget.isStrict = false;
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
    // No client can block on the internal database, and its keys are never swapped or renamed.
    if (number < 0) this.lookup(internalKeyspace, key, 0, key.length);
    else this.ask(number, key, 0, key.length);
  }

  requestDryRun(onlyLoads = false): void {
    if (onlyLoads && this.holdsAll) this.pending.keeps();
    else this.sizes.needsDryRun = true;
  }

  deletes({ number }: Database, key: Buffer): void {
    const { sizes } = this;
    const { pagedEntry, needsDryRun } = sizes;
    try {
      this.askKey(number, key, 0, key.length);
    } catch (error) {
      if (!isStrongroomError(error, ...unreadable) || !this.isKnown(number, key)) throw error;
    }
    // A deleted value's pages are freed in the background, so its size calls for no dry run.
    sizes.pagedEntry = pagedEntry;
    sizes.needsDryRun = needsDryRun;
  }

  private ask(db: number, buffer: Buffer, start: number, end: number): void {
    this.askKey(db, buffer, start, end);
    if (this.waiting.size > 0) this.askWaiting(db, buffer, start, end);
  }

  private askKey(db: number, buffer: Buffer, start: number, end: number): void {
    const { ids } = this.databases;
    if (!this.memory.maySwap) this.lookup(ids[db], buffer, start, end);
    else for (const id of ids) this.lookup(id, buffer, start, end);
    if (!this.dryRun.renamed.isEmpty) this.askRenamed(db, buffer.subarray(start, end));
  }

  /**
   * A write need not read the key that it replaces, but clients may wait for it. Any argument may
   * be that key, and COPY and MOVE can put it into another database.
   */
  private askDestinations({ preload }: CommandSpec, db: number, args: Args): void {
    for (let number = 0; number < this.databases.databaseCount; number++)
      if (number === db || preload.moves === "other-database")
        for (let n = 0; n < args.count; n++)
          this.askWaiting(number, args.buffer, args.start(n), args.end(n));
  }

  private askWaiting(db: number, buffer: Buffer, start: number, end: number): void {
    const place = this.waiting.place(db, buffer, start, end);
    if (place === undefined) return;
    this.awaited.push(place);
    this.askTargets(place);
  }

  /** An earlier write may rename another key to this name. */
  private askRenamed(db: number, key: Buffer): void {
    const from = this.dryRun.renamed.find(db, key);
    if (from !== key) this.lookup(this.databases.ids[db], from as Buffer, 0, from.length);
  }

  /** A write to this key may serve clients blocked in BLMOVE, which then change another key. */
  private askTargets(place: Place): void {
    const line = this.waiting.listLine(place);
    if (line === undefined) return;
    this.served.each(line, this.addedMax, (target) => {
      const name = `${place.database} ${target.toString("latin1")}`;
      if (this.targets.has(name)) return;
      this.targets.add(name);
      this.ask(place.database, target, 0, target.length);
      this.loadEnds(place.database, target);
    });
  }

  /** Loads the pages to which a waiting client may move an element. */
  private loadEnds(db: number, key: Buffer): void {
    if (this.sizes.pagedEntry === 0 || this.holdsAll) return;
    const database = this.dryRun.database(db);
    if (database.typeOf(key) !== "list") return;
    const list = database.list(key);
    for (const index of [0, list.length - 1]) list.visit(index, 1, () => true, 0);
  }

  private lookup(keyspace: number, buffer: Buffer, start: number, end: number): void {
    const { resident } = this;
    const { count } = resident.entries;
    const id = resident.lookup(keyspace, buffer, start, end, this.databases.nowMs);
    this.dependent.usesKey();
    if (id === 0) return;
    const pagesBytes = allPagesBytes(resident.entries, id);
    this.sizes.namedBytes += resident.entries.valueLength(id) + pagesBytes;
    // Copying a hash with expiring fields needs pages from the index of such hashes.
    const isTimed = (resident.entries.flags(id) & flag.timed) !== 0;
    const type = resident.entries.flags(id) & flag.type;
    const isLong = type === typeLongString;
    // The gaps of a long string have no pages, but BITOP fills them. An edit of a long document
    // replaces all of its chunks.
    if ((isTimed || hasChunks(type)) && this.isWide) this.sizes.needsDryRun = true;
    if (!hasPages(resident.entries, id)) {
      if (this.sizes.namedBytes > keptBytesMin) resident.release(id, count);
      return;
    }
    const isWhole = this.holdsAll || (this.memory.hasRoom && resident.pages.isWhole(id));
    if (!isWhole && !isLong) this.dependent.usesPages(id);
    const bytesMax = collectionBytesMax(this.isWide);
    if (isWhole && pagesBytes <= bytesMax) this.pending.keeps();
    else this.sizes.pagedEntry = id;
    // A write that replaces a string may read it first.
    if (isLong && this.sizes.pagedEntry === id) this.sizes.needsDryRun = true;
  }

  /** True if the index alone shows whether the key will exist. */
  private isKnown(db: number, key: Buffer): boolean {
    const { resident, databases } = this;
    const { nowMs } = databases;
    const until = nowMs + applyMsMax;
    const known = (id: number): boolean =>
      existsByIndex(resident, id, key, 0, key.length, nowMs, until) !== null;
    return this.memory.maySwap ? databases.ids.every(known) : known(databases.ids[db]);
  }
}

type Write = QueuedCommand & { readonly spec: CommandSpec };

function argumentBytes(args: Args): number {
  return args.count === 0 ? 0 : args.end(args.count - 1) - args.start(0);
}

/**
 * Visits the writes of a transaction whose arguments are valid. The others will reply with an
 * error. A command may reuse the result of `parse`, so it is valid only during the visit.
 * @returns false if the visitor ended the iteration by returning false.
 */
function eachParsed(
  writes: readonly Write[],
  visit: (write: Write, parsed: unknown) => unknown,
): boolean {
  for (const write of writes) {
    let parsed: unknown;
    try {
      parsed = write.spec.parse(write.args);
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      continue;
    }
    if (visit(write, parsed) === false) return false;
  }
  return true;
}
