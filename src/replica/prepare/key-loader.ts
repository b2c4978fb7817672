/**
 * Loads the records of the keys that a write names, and of those that it may reach through a
 * pending RENAME or SWAPDB, or through a blocked client that it serves. It reports what it finds in
 * `WriteSizes`, from which `preload.ts` decides whether the write needs a dry run. Hazard: a record
 * that is missed here is first read while the entry is applied, where a failure halts the node.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Args } from "../../state/commands/args.ts";
import type { CommandContext, CommandSpec, KeyPreload } from "../../state/commands/command.ts";
import { stringBytesMax } from "../../state/commands/limits.ts";
import type { Database } from "../../state/keyspace/api.ts";
import { type Budget, OverBudget, price, smallNodeAdvice } from "../../state/keyspace/budget.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import type { DryRunKeyspace } from "../../state/keyspace/dry-run/database.ts";
import type { Pending } from "../../state/keyspace/dry-run/renamed.ts";
import { internalKeyspace } from "../../state/keyspace/internal-database.ts";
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
import { firstOf, type Place, type WaitingQueue } from "../../state/machine/waiting/queue.ts";
import type { Waiter } from "../../state/machine/waiting/waiter.ts";
import type { DependentWrites } from "./dependent-writes.ts";
import { collectionBytesMax, isWide, type WriteSizes } from "./plan.ts";
import { ServedWaiters } from "./served-waiters.ts";

/** Maximum time until a write is applied. The decision must remain valid for that long. */
const applyMsMax = 60_000;
/** A request keeps at least this many bytes of its records resident, even if memory is full. */
const keptBytesMin = 4 << 20;

/** The marks that loading leaves on the open batch. */
export interface PendingMarks extends Pending {
  /** Marks the open batch as possibly containing a SWAPDB. */
  markSwap(): void;
  /** Marks the open batch as relying on pages that are in memory and must stay there. */
  keepPages(): void;
  /** Number of unapplied batches that may contain a SWAPDB. */
  readonly swapping: number;
}

/** What the loader has found out about the keys of the current write. */
type KeySizes = Pick<WriteSizes, "namedBytes" | "pagedEntry" | "needsDryRun">;

interface KeyLoaderParts {
  readonly databases: Databases;
  readonly contexts: readonly CommandContext[];
  readonly pending: PendingMarks;
  readonly waiting: WaitingQueue;
  readonly dryRun: DryRunKeyspace;
  readonly dependent: DependentWrites;
  /** Meters the current request. */
  readonly budget: Budget;
  /** The loader writes its results here. */
  readonly sizes: KeySizes;
}

export class KeyLoader implements KeyPreload {
  /** See `WriteMemory` for both. */
  hasRoom = true;
  maySwap = false;
  private readonly databases: Databases;
  private readonly resident: ResidentSet;
  private readonly contexts: readonly CommandContext[];
  private readonly pending: PendingMarks;
  private readonly waiting: WaitingQueue;
  /** Destinations of waiting clients that were looked up for the current write. */
  private readonly targets = new Set<string>();
  /** Keys of the current write on which clients are blocked. */
  private readonly awaited: Place[] = [];
  private readonly served: ServedWaiters;
  /** Maximum number of elements that the current write may add to a list. */
  private addedMax = 0;
  private readonly dryRun: DryRunKeyspace;
  private readonly whole: WholeCollections;
  private readonly dependent: DependentWrites;
  private readonly budget: Budget;
  private readonly sizes: KeySizes;
  /** True if the current write may scan or copy whole values. */
  private isWide = false;

  constructor(parts: KeyLoaderParts) {
    this.databases = parts.databases;
    this.contexts = parts.contexts;
    this.pending = parts.pending;
    this.waiting = parts.waiting;
    this.dryRun = parts.dryRun;
    this.dependent = parts.dependent;
    this.budget = parts.budget;
    this.sizes = parts.sizes;
    this.resident = parts.databases.resident;
    this.served = new ServedWaiters(parts.pending);
    this.whole = new WholeCollections(this.resident);
  }

  /** True if all records are in memory, and will stay there. */
  get holdsAll(): boolean {
    return this.resident.holds === "all" && this.hasRoom;
  }

  beginRequest(): void {
    this.maySwap = this.pending.swapping > 0;
    if (this.targets.size > 0) this.targets.clear();
    this.sizes.namedBytes = 0;
  }

  /** Loads the records of the keys that a write refers to. */
  load(spec: CommandSpec, parsed: unknown, db: number, args: Args): void {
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
      this.admitString(db, args, spec.cost.stringEnd(parsed, this.sizes.namedBytes - namedBytes));
  }

  /** Refuses the whole request if a string would reject one of its writes as too long. */
  private admitString(db: number, args: Args, length: number): void {
    const { memory } = this.budget;
    const bytesMax = memory.requestChangeMax;
    // Above the limit that applies to all nodes, the command itself returns Redis's error.
    if (length <= bytesMax || length > stringBytesMax) return;
    // A string that was stored with more memory can still be edited, as long as it does not grow.
    const database = this.dryRun.database(db);
    const key = args.bytes(0);
    if (database.typeOf(key) === "string" && length <= database.string(key).length) return;
    const detail = memory.explain(bytesMax, length - bytesMax);
    const advice = detail === undefined ? {} : { todo: smallNodeAdvice.STRING_TOO_LONG as string };
    throw new StrongroomError("STRING_TOO_LONG", detail ?? `at most ${bytesMax} bytes`, advice);
  }

  /** Loads the records that other commands will need as a result of the write. */
  loadAfter(spec: CommandSpec, args: Args): void {
    if (this.sizes.pagedEntry !== 0) {
      const wakes = spec.group !== "stream" || spec.preload.wakes === true;
      if (wakes && this.awaited.length > 0) this.loadForWaiting();
      if (!this.holdsAll) this.whole.inspect(this.sizes.pagedEntry);
    }
    if (spec.preload.moves !== "databases") return;
    this.pending.markSwap();
    this.maySwap = true;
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
    if (onlyLoads && this.holdsAll) this.pending.keepPages();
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

  /** Loads one key, and the keys that its blocked clients may change. */
  ask(db: number, buffer: Buffer, start: number, end: number): void {
    this.askKey(db, buffer, start, end);
    if (this.waiting.size > 0) this.askWaiting(db, buffer, start, end);
  }

  private askKey(db: number, buffer: Buffer, start: number, end: number): void {
    const { ids } = this.databases;
    if (!this.maySwap) this.lookup(ids[db], buffer, start, end);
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
    const isWhole = this.holdsAll || (this.hasRoom && resident.pages.isWhole(id));
    if (!isWhole && !isLong) this.dependent.usesPages(id);
    const bytesMax = collectionBytesMax(this.isWide);
    if (isWhole && pagesBytes <= bytesMax) this.pending.keepPages();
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
    return this.maySwap ? databases.ids.every(known) : known(databases.ids[db]);
  }
}
