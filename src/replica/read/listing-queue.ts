/**
 * Lets the reads that pass over all keys wait for a listing, or for the key catalog, while the node
 * serves other clients. The client waits through its `DiskWait`, and its next attempt finds the
 * names.
 *
 * Hazard: a listing holds its names in memory, so only one runs at a time, and it ends when its
 * client is gone. See docs/design/data-path.md#cold-reads.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { Clock, Scheduler } from "../../base/ports.ts";
import { TurnQueue } from "../../base/turn-queue.ts";
import type { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import { Budget } from "../../state/keyspace/budget.ts";
import type { Members } from "../../state/keyspace/members.ts";
import type { RequestLimits } from "../../state/keyspace/memory-limits.ts";
import type { StateMachine } from "../../state/machine/machine.ts";
import { readLocally } from "../api/call.ts";
import type { Client } from "../api/client-api.ts";
import type { DiskWait } from "../api/disk-wait.ts";
import type { Engine } from "../api/engine-api.ts";
import { type AdmissionDeps, commandErrorOf } from "../prepare/admission.ts";
import type { NodeKeyCatalog } from "../records/key-catalog.ts";
import { KeyListing, type ListingPosition, stepEntries, stepKeys } from "./key-listing.ts";

/** A read that is no longer than this many steps runs at once. */
const immediateSteps = 4;
/** The same bound for the index records that the search for a random key passes. */
const immediateRecords = 500_000;
/** Each step adds this much to the budget, so that it limits the pattern and not the keys. */
const stepUnits = 1000 * stepEntries;
/** If FLUSHDB or SWAPDB has interrupted this many listings, the read runs at once. */
const attemptsMax = 4;
/** Writes may outpace the catalog, so a read waits for at most this many of its steps. */
const catchUpStepsMax = 256;

export interface ListingDeps extends Pick<AdmissionDeps, "state"> {
  readonly machine: StateMachine;
  readonly catalog: NodeKeyCatalog;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly settings: RequestLimits & { readonly readMsMax: number };
}

interface Outcome {
  /** See `DiskWait.commandNumber`. */
  readonly command: number;
  readonly result: PromiseSettledResult<Members | null>;
}

export class ListingQueue {
  private readonly deps: ListingDeps;
  private readonly reader: Pick<Engine, "read">;
  private readonly turns = new TurnQueue();
  private readonly outcomes = new WeakMap<DiskWait, Outcome>();
  private catchingUp: Promise<void> | null = null;
  /** The clients whose next attempt does not wait for the catalog again. */
  private readonly caughtUp = new WeakSet<DiskWait>();

  constructor(deps: ListingDeps, reader: Pick<Engine, "read">) {
    this.deps = deps;
    this.reader = reader;
  }

  /**
   * @returns the names for which the command has waited. `waiting` if it must now wait, and null
   *   if it is to find the names itself.
   * @throws the error of the listing.
   */
  namesFor(client: Client | null, spec: CommandSpec, db: number, args: Args, wait: DiskWait) {
    const command = wait.commandNumber();
    const outcome = this.outcomes.get(wait);
    this.outcomes.delete(wait);
    if (outcome?.command === command) {
      if (outcome.result.status === "rejected") throw outcome.result.reason;
      return outcome.result.value;
    }
    if (!this.isLong(spec, db)) return null;
    const pattern = spec.readKind === "any-key" ? null : Buffer.from(args.bytes(0));
    wait.isWaiting = true;
    const listed = this.turns.run(async () => {
      let names: Members | null = null;
      for (let n = 0; n < attemptsMax; n++) names ??= await this.list(client, db, pattern);
      return names;
    });
    void Promise.allSettled([listed]).then(([result]) => {
      this.outcomes.set(wait, { command, result });
      wait.isWaiting = false;
      wait.resume();
    });
    return "waiting" as const;
  }

  /** @returns true if the client must wait, because the catalog lacks many unflushed keys. */
  awaitsCatalog({ catalog: need }: CommandSpec, wait: DiskWait): boolean {
    if (need === undefined || this.caughtUp.delete(wait) || !this.deps.catalog.isBehind(need))
      return false;
    wait.isWaiting = true;
    void this.catchUp().then(() => {
      this.caughtUp.add(wait);
      wait.isWaiting = false;
      wait.resume();
    });
    return true;
  }

  /** The same wait for a caller that is not a client. */
  async prepareCounts(): Promise<void> {
    if (this.deps.catalog.isBehind("counts")) await this.catchUp();
  }

  private catchUp(): Promise<void> {
    const { catalog, scheduler, state } = this.deps;
    const markAll = async (): Promise<void> => {
      let steps = 0;
      do await scheduler.yieldNow();
      while (state.isRunning && catalog.markSome() && ++steps < catchUpStepsMax);
      this.catchingUp = null;
    };
    this.catchingUp ??= markAll();
    return this.catchingUp;
  }

  private isLong({ readKind }: CommandSpec, db: number): boolean {
    const { catalog, machine } = this.deps;
    const { holds, entries } = machine.databases.resident;
    if (readKind === "any-key") return catalog.recordsPerDraw(db) > immediateRecords;
    const steps = holds === "all" ? entries.top / stepEntries : catalog.indexRecords / stepKeys;
    return steps > immediateSteps;
  }

  /** @returns null if the database has another keyspace by now. */
  private async list(
    client: Client | null,
    db: number,
    pattern: Buffer | null,
  ): Promise<Members | null> {
    const { machine, catalog, settings, scheduler, state } = this.deps;
    const { databases } = machine;
    const budget = new Budget();
    budget.memory = settings.memory;
    const listing = new KeyListing(databases, catalog, db, pattern, budget);
    const start = { entry: Number.POSITIVE_INFINITY, cursor: 0n };
    const step = (from: ListingPosition) => (): ListingPosition | null | "replaced" => {
      if (client?.closed === true || state.isStopping)
        throw commandErrorOf(new StrongroomError("NODE_STOPPING"), "ERR ");
      if (databases.ids[db] !== listing.keyspace) return "replaced";
      this.renew(budget);
      return listing.step(from);
    };
    databases.resident.changeObservers.add(listing);
    try {
      for (let position: ListingPosition | null | "replaced" = start; position !== null;) {
        if (position === "replaced") return null;
        await (databases.resident.holds === "all" ? scheduler.yieldNow() : this.catchUp());
        position = await readLocally(this.reader, step(position));
      }
      return listing.finish();
    } finally {
      databases.resident.changeObservers.delete(listing);
    }
  }

  /** No step may take longer than a read. */
  private renew(budget: Budget): void {
    const { clock, settings } = this.deps;
    const endMs = clock.monotonicMs() + (settings.readMsMax || Number.POSITIVE_INFINITY);
    budget.allow(Math.min(settings.workBudget, budget.left + stepUnits));
    budget.limitTime({ hasPassed: () => clock.monotonicMs() >= endMs });
  }
}
