/**
 * Loads the records that a write needs before it is proposed. Once a write is in the log it must be
 * applied, and an unreadable record would then halt the node, because every replica must give the
 * same reply. Here the write only fails for one client, and nothing has changed. Hazard: one
 * corrupted record and one ordinary write could stop the whole node.
 *
 * A collection with pages loads those that the write will need: the write runs once without
 * changing anything. If that dry run may be inexact, all pages are checked (dependent-writes.ts).
 * The same run estimates the work and the changes of the whole request, and refuses a request that
 * a limit could stop halfway. It is not necessary for a collection of moderate size whose pages are
 * all in memory, nor for a transaction that uses few bytes. While all records are in memory, a long
 * run on collections of moderate size ends early, and their sizes give the estimate.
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
import { swapdb } from "../../state/commands/server/swapdb.ts";
import type { Database } from "../../state/keyspace/api.ts";
import { Budget, budgetMax, OverBudget, price } from "../../state/keyspace/budget.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import { DryRunKeyspace } from "../../state/keyspace/dry-run/database.ts";
import type { Pending } from "../../state/keyspace/dry-run/renamed.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import { internalKeyspace } from "../../state/keyspace/internal-database.ts";
import { type RequestLimits, widestLimits } from "../../state/keyspace/memory-limits.ts";
import { existsByIndex, unreadable } from "../../state/keyspace/removal.ts";
import { flag } from "../../state/keyspace/resident/entries.ts";
import {
  hasPages,
  type ResidentSet,
  typeLongString,
} from "../../state/keyspace/resident/resident.ts";
import { allPagesBytes } from "../../state/keyspace/types/changed-pages.ts";
import { WholeCollections } from "../../state/keyspace/types/whole-collections.ts";
import type { ScriptRuntime } from "../../state/lua/runtime.ts";
import { discardReply } from "../../state/machine/discard.ts";
import { ScriptPermissions } from "../../state/machine/script-permissions.ts";
import { firstOf, type Place, type WaitingQueue } from "../../state/machine/waiting/queue.ts";
import type { Waiter } from "../../state/machine/waiting/waiter.ts";
import type { QueuedCommand } from "../api/engine-api.ts";
import { type ChangeEstimate, estimateChange } from "../propose/change-estimate.ts";
import { commandErrorOf } from "./admission.ts";
import { DependentWrites } from "./dependent-writes.ts";
import { DryRunCommands, type LoadKeys } from "./dry-run-commands.ts";
import { PageCheck } from "./page-check.ts";
import { ServedWaiters } from "./served-waiters.ts";

/** A write is applied within this time. The decision must stay valid as long. */
const applyMsMax = 60_000;
/** A write to a larger collection always gets a dry run, because it may change too much. */
const directBytesMax = 64 << 20;
/** The same for a write that may pass or copy the whole collection. */
const directRangeBytesMax = 1 << 20;
/** A write with more arguments may change too many pages to go without an estimate. */
const shortArgumentsMax = 64;
/**
 * The most units that a write without a dry run can spend: for a byte of its keys, and besides.
 */
const unitsPerByteMax = 16;
const unitsPerArgumentMax = 65_536;
/** The most bytes that it changes for a byte of its keys: a set can become a sorted set. */
const resultPerByteMax = 2;
/** While all records are in memory, a dry run may end after so many units: a few milliseconds. */
const briefUnitsMax = 500_000;
/** A request keeps so many bytes of its records in memory, however full that is. */
const keptBytesMin = 4 << 20;
/** Room for the names and records beside a value of the greatest size. */
const overheadShare = 1 / 512;
/** The parts of the budget for the dry run of a transaction, and for those of its scripts. */
const transactionShare = 1 / 2;
const scriptsShare = 1 / 8;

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
  /** Adds to it, and begins a new batch first if the open one would get too large. */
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
  /** Keys of the current write for which clients wait. */
  private readonly awaited: Place[] = [];
  private readonly served: ServedWaiters;
  /** The most elements that the current write may add to a list. */
  private addedMax = 0;
  private nowMs = 0;
  readonly dryRun: DryRunKeyspace;
  private readonly scripts: DryRunCommands;
  private readonly whole: WholeCollections;
  private readonly dependent: DependentWrites;
  /** Entry of a collection that the current write uses, and whose pages may be on disk. Or 0. */
  private paged = 0;
  limits: RequestLimits = { workBudget: budgetMax, memory: widestLimits };
  /** Work of the dry runs since the engine has reset it. */
  turnUnits = 0;
  /** Counts the dry run of the current request. */
  private readonly budget = new Budget();
  /** Bytes of the values and pages under the keys that the current request has named. */
  private namedBytes = 0;
  /** True if the current write may pass or copy whole values. */
  private isWide = false;
  /** True if the current write must have a dry run even if it uses no pages. */
  private needsDryRun = false;
  /** Units that the dry runs of the request's scripts may still use. */
  private scriptUnitsLeft = 0;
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
      // The script itself dry-runs the command in its database.
      if (this.everywhere && this.paged !== 0) this.loadElsewhere(spec, args, db);
      this.loadAfter(spec, args);
      databases.collections.reset();
    };
    this.scripts = new DryRunCommands(scripts, permissions, this.dryRun, loadKeys);
    this.dependent = new DependentWrites(new PageCheck(databases.resident, clock), pending);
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
    const directBytes = isWide(spec) && this.paged === 0 ? this.namedBytes : 0;
    const units = used + Math.min(directBytes, directRangeBytesMax) * unitsPerByteMax;
    const expanded = spec.unitsMax?.(parsed) ?? 0;
    if (units + expanded > 0) this.pending.expect(changed, units + expanded);
    estimateChange(this.pending.changeEstimate, this.databases, spec, db, args, parsed);
    return entries.count > before;
  }

  /**
   * Accepts a script or a short write without a look at its keys, if all records are in memory.
   * @returns false if `load` is necessary.
   */
  skips(spec: CommandSpec, parsed: unknown, args: Args): boolean {
    const { resident, pending } = this;
    if (!this.holdsAll) return false;
    if (spec.runsScripts) this.scripts.scripts.prepare();
    else {
      const bytes = resident.entries.arena.allocationBytesMax;
      const isShort = args.count <= shortArgumentsMax && spec.isShort?.(parsed) === true;
      if (!isShort || bytes === Number.POSITIVE_INFINITY) return false;
      pending.changeEstimate.bytes += bytes;
    }
    pending.keeps();
    return true;
  }

  /** As `load`, for a transaction, also for its watched keys. @throws CommandError */
  loadMany(commands: readonly QueuedCommand[], watches: readonly Watch[], nowMs: number): void {
    const writes = commands.filter(({ spec }) => isWrite(spec)) as readonly Write[];
    const bytes = writes.reduce((sum, { args }) => sum + argumentBytes(args), 0);
    const outer = this.begin(nowMs, transactionShare, bytes);
    let isLight = false;
    try {
      for (const { database, key } of watches) this.ask(database, key, 0, key.length);
      isLight = this.loadLight(writes, bytes);
      if (!isLight) {
        this.dependent.beginRequest();
        eachParsed(writes, ({ spec, db, args }, parsed) =>
          this.loadFor(spec, parsed, db, args, true),
        );
      }
    } catch (error) {
      throw this.refusal(error, transactionRefused);
    } finally {
      this.end(outer);
    }
    this.dependent.accept();
    const count = writes.reduce((sum, { args }) => sum + args.count + 1, 0);
    const { changed, used } = this.budget;
    this.pending.expect(changed, isLight ? count * price.change : used);
    if (!isLight) return;
    eachParsed(writes, ({ spec, db, args }, parsed) =>
      estimateChange(this.pending.changeEstimate, this.databases, spec, db, args, parsed),
    );
  }

  /**
   * Loads the keys of a transaction, as long as it stays far below all limits in the worst case.
   * @returns false if the transaction must have a dry run.
   */
  private loadLight(writes: readonly Write[], bytes: number): boolean {
    const unitsMax = this.budget.left;
    let units = bytes * unitsPerByteMax;
    return eachParsed(writes, ({ spec, db, args }, parsed) => {
      if (spec.changes === "copies" || spec.runsScripts || spec === (swapdb as CommandSpec))
        return false;
      this.loadKeys(spec, parsed, db, args);
      this.namedBytes += spec.resultBytesMin?.(parsed) ?? 0;
      units += (args.count + 1) * unitsPerArgumentMax;
      const { namedBytes } = this;
      const isSmall =
        namedBytes <= Math.min(directBytesMax, this.limits.memory.entryChangeMax) &&
        units + namedBytes * unitsPerByteMax <= unitsMax;
      return isSmall && this.paged === 0 && !this.needsDryRun;
    });
  }

  /** Forgets what a refused write has noted. @returns the error for its client. */
  private refusal(error: unknown, prefix: string): unknown {
    this.dryRun.renamed.forgetRequest();
    this.dryRun.changes.forgetRequest();
    return commandErrorOf(error, prefix);
  }

  /**
   * Begins a request.
   * @param share - The part of the budget that it may use.
   * @returns the budget that `end` must restore: a request may arrive while an entry is applied.
   */
  private begin(nowMs: number, share: number, bytes: number): Budget {
    const { budget, resident } = this;
    const { workBudget, memory } = this.limits;
    this.nowMs = nowMs;
    this.everywhere = this.pending.swapping > 0;
    if (this.targets.size > 0) this.targets.clear();
    this.namedBytes = 0;
    this.scriptUnitsLeft = workBudget * scriptsShare;
    this.dryRun.changes.beginRequest();
    this.dependent.beginRequest();
    budget.reset();
    budget.allow(workBudget * share);
    budget.memory = memory;
    budget.allowChanges(bytes + memory.requestChangeMax * (1 + overheadShare));
    const outer = resident.budget;
    resident.budget = budget;
    return outer;
  }

  private end(outer: Budget): void {
    this.resident.budget = outer;
    this.turnUnits += this.budget.used;
  }

  /** @param always - The write gets a dry run in any case, for the estimate of its transaction. */
  private loadFor(
    spec: CommandSpec,
    parsed: unknown,
    db: number,
    args: Args,
    always = false,
  ): void {
    this.loadKeys(spec, parsed, db, args);
    if (spec.runsScripts) {
      this.loadForScript(spec, parsed, db);
      return;
    }
    const usesPages = this.paged !== 0 && spec.changes !== "replaces";
    if (usesPages && !always && this.isBoundBySizes(args)) this.runBriefly(spec, args, db);
    else if (usesPages || this.needsDryRun || (always && supportsDryRun(spec)))
      this.run(spec, args, db);
    if (this.everywhere && (usesPages || this.needsDryRun)) this.loadElsewhere(spec, args, db);
    this.loadAfter(spec, args);
  }

  /** Loads the records of the keys that a write names. */
  private loadKeys(spec: CommandSpec, parsed: unknown, db: number, args: Args): void {
    this.paged = 0;
    this.needsDryRun = false;
    if (spec.readsNothing?.(parsed) === true) return;
    this.dependent.beginCommand();
    this.isWide = isWide(spec);
    this.addedMax = spec.changes === "copies" || spec === swapdb ? Infinity : args.count;
    if (this.awaited.length > 0) this.awaited.length = 0;
    const { namedBytes } = this;
    if (spec.preload !== undefined) spec.preload(this.contexts[db], parsed, this);
    else this.loadAll(spec, db, args);
    if (this.waiting.size > 0 && spec.changes === "copies") this.askDestinations(spec, db, args);
    this.dependent.endCommand(spec, parsed, this.awaited.length > 0);
    if (spec.stringEnd !== undefined)
      this.admitString(spec.stringEnd(parsed, this.namedBytes - namedBytes));
  }

  /** Refuses the whole request if a string would reject one of its writes as too long. */
  private admitString(length: number): void {
    const bytesMax = this.limits.memory.requestChangeMax;
    // Above the limit of all nodes, the command gives the error of Redis.
    if (length > bytesMax && length <= stringBytesMax)
      throw new StrongroomError("STRING_TOO_LONG", `at most ${bytesMax} bytes`);
  }

  /** Loads what the write makes other commands need. */
  private loadAfter(spec: CommandSpec, args: Args): void {
    if (this.paged !== 0) {
      const wakes = spec.group !== "stream" || spec.wakes === true;
      if (wakes && this.awaited.length > 0) this.loadForWaiting();
      if (!this.holdsAll) this.whole.inspect(this.paged);
    }
    if (spec !== (swapdb as CommandSpec)) return;
    this.pending.swaps();
    this.everywhere = true;
    // Any key that a client waits for may exist in the other database.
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
    databases.nowMs = this.nowMs;
    databases.counting = databases.accesses.noting = false;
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

  /** True if the write needs no record, and the sizes of its keys keep it within its limits. */
  private isBoundBySizes(args: Args): boolean {
    const { namedBytes, limits } = this;
    if (!this.holdsAll || this.needsDryRun || this.everywhere) return false;
    const bytes = namedBytes * resultPerByteMax;
    const isSmall =
      bytes <= limits.memory.requestChangeMax && bytes * unitsPerByteMax <= this.budget.left;
    return isSmall && args.count <= shortArgumentsMax && argumentBytes(args) <= namedBytes;
  }

  private get holdsAll(): boolean {
    return this.resident.holds === "all" && this.hasRoom;
  }

  /** As `run`, but a long write counts with the most that the sizes of its keys allow. */
  private runBriefly(spec: CommandSpec, args: Args, db: number): void {
    const { budget, namedBytes } = this;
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

  /** The same as `run` in the other databases, one of which may have the number `db` by then. */
  private loadElsewhere(spec: CommandSpec, args: Args, db: number): void {
    for (let number = 0; number < this.databases.databaseCount; number++)
      if (number !== db) this.run(spec, args, number);
  }

  /**
   * Runs a script without changing anything, unless all records are in memory anyway. Its work
   * refuses nothing, because it may wait here for its own changes.
   */
  private loadForScript(spec: CommandSpec, parsed: unknown, db: number): void {
    const { databases, resident, scripts, budget } = this;
    scripts.scripts.prepare();
    if (resident.holds === "all" || this.scriptUnitsLeft <= 0) return;
    databases.nowMs = this.nowMs;
    databases.counting = databases.accesses.noting = false;
    databases.isScripted = this.dryRun.changes.isScripted = true;
    const { used, left } = budget;
    budget.allow(this.scriptUnitsLeft);
    try {
      spec.run(scripts.context(db), parsed, discardReply);
    } catch (error) {
      if (isStrongroomError(error)) throw error;
    } finally {
      databases.isScripted = this.dryRun.changes.isScripted = false;
    }
    this.scriptUnitsLeft -= budget.used - used;
    budget.allow(left);
    if (budget.reached?.limit === "COMMAND_CHANGES_TOO_MUCH") throw budget.reached;
  }

  /** Loads what the clients will read that the write wakes. One client of each group is enough. */
  private loadForWaiting(): void {
    const { awaited, contexts, databases, waiting } = this;
    databases.nowMs = this.nowMs;
    databases.counting = false;
    databases.collections.reset();
    this.budget.isStrict = true;
    try {
      for (const place of awaited)
        for (const line of waiting.linesAt(place)) {
          const { spec, parsed } = firstOf(line) as Waiter;
          spec.waits.preload?.(contexts[place.database], parsed, place.key);
        }
    } catch (error) {
      // The budget of the waiting clients will stop them as well. The write itself is not at fault.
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
    // No client waits in the internal database, and nothing swaps or renames its keys.
    if (number < 0) this.lookup(internalKeyspace, key, 0, key.length);
    else this.ask(number, key, 0, key.length);
  }

  requestDryRun(onlyLoads = false): void {
    if (onlyLoads && this.holdsAll) this.pending.keeps();
    else this.needsDryRun = true;
  }

  deletes({ number }: Database, key: Buffer): void {
    try {
      this.askKey(number, key, 0, key.length);
    } catch (error) {
      if (!isStrongroomError(error, ...unreadable) || !this.isKnown(number, key)) throw error;
    }
  }

  private ask(db: number, buffer: Buffer, start: number, end: number): void {
    this.askKey(db, buffer, start, end);
    if (this.waiting.size > 0) this.askWaiting(db, buffer, start, end);
  }

  private askKey(db: number, buffer: Buffer, start: number, end: number): void {
    const { ids } = this.databases;
    if (!this.everywhere) this.lookup(ids[db], buffer, start, end);
    else for (const id of ids) this.lookup(id, buffer, start, end);
    if (!this.dryRun.renamed.isEmpty) this.askRenamed(db, buffer.subarray(start, end));
  }

  /**
   * A write need not read the key that it replaces, but clients may wait for it. Any argument may
   * be that key, and COPY and MOVE can put it into another database.
   */
  private askDestinations({ name }: CommandSpec, db: number, args: Args): void {
    for (let number = 0; number < this.databases.databaseCount; number++)
      if (number === db || name === "copy" || name === "move")
        for (let n = 0; n < args.count; n++)
          this.askWaiting(number, args.buffer, args.start(n), args.end(n));
  }

  private askWaiting(db: number, buffer: Buffer, start: number, end: number): void {
    const place = this.waiting.place(db, buffer, start, end);
    if (place === undefined) return;
    this.awaited.push(place);
    this.askTargets(place);
  }

  /** An earlier write may give another key this name. */
  private askRenamed(db: number, key: Buffer): void {
    const from = this.dryRun.renamed.find(db, key);
    if (from !== key) this.lookup(this.databases.ids[db], from as Buffer, 0, from.length);
  }

  /** A write to this key may serve clients that wait in BLMOVE, which change another key. */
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
    if (this.paged === 0 || this.holdsAll) return;
    const { databases } = this;
    databases.nowMs = this.nowMs;
    databases.counting = databases.accesses.noting = false;
    const database = this.dryRun.database(db);
    if (database.typeOf(key) !== "list") return;
    const list = database.list(key);
    for (const index of [0, list.length - 1]) list.visit(index, 1, () => true, 0);
  }

  private lookup(keyspace: number, buffer: Buffer, start: number, end: number): void {
    const { resident } = this;
    const { count } = resident.entries;
    const id = resident.lookup(keyspace, buffer, start, end, this.nowMs);
    this.dependent.usesKey();
    if (id === 0) return;
    const pagesBytes = allPagesBytes(resident.entries, id);
    this.namedBytes += resident.entries.valueLength(id) + pagesBytes;
    // The copy of a timed hash needs pages of the index of such hashes.
    const isTimed = (resident.entries.flags(id) & flag.timed) !== 0;
    // The gaps of a long string have no pages, but BITOP fills them.
    const isLong = (resident.entries.flags(id) & flag.type) === typeLongString;
    if ((isTimed || isLong) && this.isWide) this.needsDryRun = true;
    if (!hasPages(resident.entries, id)) {
      if (this.namedBytes > keptBytesMin) resident.release(id, count);
      return;
    }
    const isWhole = this.holdsAll || (this.hasRoom && resident.pages.isWhole(id));
    if (!isWhole && !isLong) this.dependent.usesPages(id);
    const bytesMax = this.isWide ? directRangeBytesMax : directBytesMax;
    if (isWhole && pagesBytes <= bytesMax) this.pending.keeps();
    else this.paged = id;
    // A write that replaces a string may read it first.
    if (isLong && this.paged === id) this.needsDryRun = true;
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

type Write = QueuedCommand & { readonly spec: CommandSpec };

/** True if a write may pass or copy whole values. */
const isWide = ({ ranges, changes }: CommandSpec): boolean =>
  ranges === true || changes === "copies";

/** False for commands that change the interpreter's memory, which the dry run cannot undo. */
const supportsDryRun = ({ group }: CommandSpec): boolean => group !== "scripting";

function argumentBytes(args: Args): number {
  return args.count === 0 ? 0 : args.end(args.count - 1) - args.start(0);
}

/**
 * Visits the writes of a transaction whose arguments are valid. The others reply with an error. A
 * command may reuse the result of `parse`, so it is valid only during the visit.
 * @returns false if a visit has ended the iteration by returning false.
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
