/**
 * Reads the keys of some slots while clients change them: first all keys, then again those that
 * have changed. Hazard: a change that is missed would be lost by the move. So every change of a key
 * is noted when it is applied, and its note is removed when the key is read.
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

/** Index slots of one step. Each may need a read from the disk. */
const scanStep = 32;
/** Time after which a part is complete, because clients wait meanwhile. */
const partMsMax = 4;
/** This many elements take about as long to copy as one key. */
const elementsPerKey = 10;

export interface CopiesDeps {
  readonly engine: Pick<Engine, "read">;
  readonly databases: Databases;
  readonly monotonicMs: () => number;
  /** @throws StrongroomError if the node may not read any more. Its store may be closed then. */
  readonly requireLeader: () => void;
}

export class SlotCopies implements ChangeObserver {
  /** Names of keys that have changed since they were read, one character per byte. */
  private readonly changedKeys = new Set<string>();
  /** True once all keys have been deleted or exchanged. The move must begin again. */
  isFlushed = false;
  readonly values: ValueCopies;
  private readonly queue = new CopyQueue();
  private readonly deps: CopiesDeps;
  private readonly slots: SlotTable;
  private readonly deletes: boolean;
  /** Keys that the scan has found, and that are not read yet. */
  private found: Buffer[] = [];
  /** Null after the last step of the scan. */
  private cursor: bigint | null = 0n;
  private isScanned = false;
  /** The keys of all slots: at the start of the scan, and those that it has passed. */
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

  /** From 0 to 1. */
  get scannedShare(): number {
    return this.isScanned ? 1 : Math.min(1, this.keys.passed / Math.max(1, this.keys.all));
  }

  /** The work that is left for `nextChanged`, as a number of keys. 0: the copy is up to date. */
  get changes(): number {
    const elements = this.queue.length + this.values.remaining;
    return this.changedKeys.size + Math.ceil(elements / elementsPerKey);
  }

  /**
   * Reads the next part of the scan. Null: all keys were read.
   * @throws SLOTS_VALUE_TOO_LARGE; STORE_RECORD_DAMAGED; as `requireLeader`.
   */
  next(): MovedKey[] | null {
    if (this.isScanned) return null;
    return this.part(({ keyspace, db }) => {
      const key = this.found.pop();
      if (key !== undefined) this.read(db, key);
      else if (this.cursor === null) this.isScanned = true;
      else {
        // A corrupted record may belong to any key. It must not be left out of a move.
        const page = keyspace.directory.scan(db.number, this.cursor, scanStep, !this.deletes);
        if (this.cursor === 0n) this.keys.all = keyspace.directory.count(db.number);
        this.keys.passed += page.keys.length;
        this.cursor = page.cursor === 0n ? null : page.cursor;
        this.found = page.keys.filter((one) => this.slots[slotOf(one)] === 1);
      }
      return !this.isScanned;
    });
  }

  /** Reads some of the changes. @param msMax - Time that it may take. @throws as `next`. */
  nextChanged(msMax = partMsMax): MovedKey[] {
    return this.part(({ db }) => {
      const [name] = this.changedKeys;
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
    // The engine would turn an error into a reply for clients.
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
