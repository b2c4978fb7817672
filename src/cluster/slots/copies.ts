/**
 * Reads the keys of a set of slots while clients are changing them: first all keys, then those that
 * have changed since. Hazard: the migration would lose any change that is missed. Every change
 * therefore marks its key when it is applied, and the mark is cleared when the key is read.
 * @module
 */

import type { Engine } from "../../replica/api/engine-api.ts";
import { Args } from "../../state/commands/args.ts";
import type { CommandContext } from "../../state/commands/command.ts";
import { look } from "../../state/commands/look.ts";
import type { MovedKey } from "../../state/commands/server/moved-keys.ts";
import { slotOf } from "../../state/commands/slot.ts";
import type { Database } from "../../state/keyspace/api.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import { internalKeyspace } from "../../state/keyspace/internal-database.ts";
import type { ChangeObserver } from "../../state/keyspace/resident/ports.ts";
import type { SlotTable } from "../../state/keyspace/slots/state.ts";
import { discardReply } from "../../state/machine/discard.ts";
import { CopyQueue } from "./copy-queue.ts";
import { ValueCopies } from "./value-copies.ts";

/** Number of index slots scanned per step. Each may require a disk read. */
const scanStep = 32;
/** The time limit for reading one batch, because clients are blocked in the meantime. */
const partMsMax = 4;
/** Number of elements that take about as long to copy as one key. */
const elementsPerKey = 10;

export interface CopiesDeps {
  readonly engine: Pick<Engine, "read">;
  readonly databases: Databases;
  readonly monotonicMs: () => number;
  /**
   * @throws StrongroomError if the node may no longer read, in which case its store may be closed.
   */
  readonly requireLeader: () => void;
}

export class SlotCopies implements ChangeObserver {
  /** Names of keys that have changed since they were read, one character per byte. */
  private readonly changedKeys = new Set<string>();
  /** True once all keys have been deleted or swapped, in which case the migration must restart. */
  isFlushed = false;
  readonly values: ValueCopies;
  private readonly queue = new CopyQueue();
  private readonly deps: CopiesDeps;
  private readonly slots: SlotTable;
  private readonly deletes: boolean;
  /** Keys that the scan has found but that have not been read yet. */
  private found: Buffer[] = [];
  /** Null once the scan is complete. */
  private cursor: bigint | null = 0n;
  private isScanned = false;
  /**
   * Key counts over all slots: the total at the start of the scan, and the number scanned so far.
   */
  private readonly keys = { all: 0, passed: 0 };

  /** @param deletes - Find the keys without their values, to delete them. */
  constructor(deps: CopiesDeps, slots: SlotTable, deletes = false) {
    this.deps = deps;
    this.slots = slots;
    this.deletes = deletes;
    this.values = new ValueCopies(deps.databases, this.queue);
  }

  changed(keyspace: number, buffer: Buffer, start: number, end: number): void {
    if (keyspace >= internalKeyspace) return;
    if (this.slots[slotOf(buffer.subarray(start, end))] === 1)
      this.changedKeys.add(buffer.toString("latin1", start, end));
  }

  allChanged(): void {
    this.isFlushed = true;
  }

  /** Progress as a fraction between 0 and 1. */
  get scannedShare(): number {
    return this.isScanned ? 1 : Math.min(1, this.keys.passed / Math.max(1, this.keys.all));
  }

  /** The number of keys that must be read again. Their names are held in memory. */
  get changedKeyCount(): number {
    return this.changedKeys.size;
  }

  /** The work left for `nextChanged`, as a number of keys. 0 means that the copy is up to date. */
  get changes(): number {
    const elements = this.queue.length + this.values.remaining;
    return this.changedKeys.size + Math.ceil(elements / elementsPerKey);
  }

  /**
   * Reads the next part of the scan. Returns null once all keys have been read.
   * @throws SLOTS_VALUE_TOO_LARGE; STORE_RECORD_DAMAGED, and the errors of `requireLeader`.
   */
  next(): MovedKey[] | null {
    if (this.isScanned) return null;
    return this.part(({ keyspace, db }) => {
      const key = this.found.pop();
      if (key !== undefined) this.read(db, key);
      else if (this.cursor === null) this.isScanned = true;
      else {
        // A corrupted record may belong to any key, so a migration must not skip it.
        const page = keyspace.directory.scan(db.number, this.cursor, scanStep, !this.deletes);
        if (this.cursor === 0n) this.keys.all = keyspace.directory.count(db.number);
        this.keys.passed += page.keys.length;
        this.cursor = page.cursor === 0n ? null : page.cursor;
        this.found = page.keys.filter((one) => this.slots[slotOf(one)] === 1);
      }
      return !this.isScanned;
    });
  }

  /**
   * Reads a batch of changed keys. @param msMax - The time limit. @throws the same errors as
   * `next`.
   */
  nextChanged(msMax = partMsMax): MovedKey[] {
    // A new iterator for each key would pass over all the deleted ones again.
    const names = this.changedKeys.values();
    return this.part(({ db }) => {
      const name = names.next().value;
      if (name !== undefined) this.read(db, Buffer.from(name, "latin1"));
      return name !== undefined;
    }, msMax);
  }

  private read(db: Database, key: Buffer): void {
    this.changedKeys.delete(key.toString("latin1"));
    if (this.deletes) this.values.delete(key);
    else this.values.read(db, key);
  }

  /** Continues large collections, then calls `step` until it returns false or the part is full. */
  private part(step: (context: CommandContext) => boolean, msMax = partMsMax): MovedKey[] {
    const { queue, values } = this;
    const { engine, monotonicMs, requireLeader } = this.deps;
    requireLeader();
    const begin = monotonicMs();
    let failure: unknown = null;
    // Otherwise the engine would convert the error into a client reply.
    const run = (context: CommandContext): void => {
      try {
        while (queue.hasRoom && (values.copyMore(context.db) || step(context)))
          if (monotonicMs() - begin > msMax) break;
      } catch (error) {
        failure = error;
      }
    };
    engine.read(look(run), 0, new Args(), discardReply);
    if (failure !== null) throw failure;
    return queue.takePart();
  }
}
