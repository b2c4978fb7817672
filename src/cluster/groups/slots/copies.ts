/**
 * Reads the Redis keys for a slot migration while clients are changing them. It first scans all
 * keys in the migrating slots, and then rereads those that have changed since. A missed change
 * would be lost in the migration, so every write marks its key as changed, and the mark is cleared
 * when the key is read again.
 * @module
 */

import { StrongroomError } from "../../../base/errors.ts";
import { physicalBytes } from "../../../formats/codec/record.ts";
import { type ScanSource, scanPage } from "../../../replica/read/complete-scan.ts";
import type { Replica } from "../../../replica/replica.ts";
import { Args } from "../../../state/commands/args.ts";
import { look } from "../../../state/commands/look.ts";
import type { MovedKey } from "../../../state/commands/server/moved-keys.ts";
import { slotOf } from "../../../state/commands/slot.ts";
import { partnersOf, seriesAt } from "../../../state/commands/timeseries/links.ts";
import type { Database } from "../../../state/keyspace/api.ts";
import { internalKeyspace } from "../../../state/keyspace/internal-database.ts";
import type { ChangeObserver } from "../../../state/keyspace/resident/ports.ts";
import type { SlotTable } from "../../../state/keyspace/slots/state.ts";
import { discardReply } from "../../../state/machine/discard.ts";
import { CopyQueue, itemBytes } from "./copy-queue.ts";
import { ValueCopies } from "./value-copies.ts";

/**
 * Keys are read in time slices of at most this length, and clients are served between the slices.
 */
const sliceMsMax = 4;
const pauseMs = 1;
/**
 * A batch of keys is sent to the target group after this many time slices of reading, even if the
 * batch is not full.
 */
const partSlicesMax = 32;
/**
 * The upper bound of a SCAN cursor. A cursor is the first 32 bits of the hash of a key's name, so
 * keys are spread evenly over the cursors below this bound.
 */
const cursorEnd = 2 ** 32;
/**
 * Converts queued bytes into an equivalent number of keys, to estimate the work left. Ten small
 * elements of a collection take about as long to copy as one key.
 */
const bytesPerKey = 10 * itemBytes;
/**
 * A slot migration fails if more changed keys than this are waiting to be copied again, because
 * their names would use too much memory.
 */
const changedKeysMax = 2_000_000;

/** How much a key counts toward `changedKeysMax`. A key with a long name counts as several keys. */
const weightOf = (name: string): number => 1 + Math.floor(name.length / itemBytes);

type CopiesDeps = ScanSource & Pick<Replica, "databases" | "keys" | "node">;

const physical = Buffer.alloc(physicalBytes);

export class SlotCopies implements ChangeObserver {
  /** The names of the keys that have changed since they were read, as Latin-1 strings. */
  private readonly changedKeys = new Set<string>();
  /** True once a database has been flushed or swapped, which makes the slot migration fail. */
  isFlushed = false;
  /** True once too many keys have changed to track them, which makes the slot migration fail. */
  hasOverflowed = false;
  /**
   * The number of changed keys that must be read again, where a long name counts as several keys.
   */
  changedKeyCount = 0;
  readonly values: ValueCopies;
  private readonly queue = new CopyQueue();
  private readonly deps: CopiesDeps;
  private readonly slots: SlotTable;
  private readonly deletes: boolean;
  /** Keys that the scan has found but that have not been read yet. */
  private found: Buffer[] = [];
  private foundCount = 0;
  /** The scan cursor, which equals `cursorEnd` once the scan has found all keys. */
  private cursor = 0;
  private isScanned = false;
  /**
   * How much copying has been done so far, measured in keys like `changes`. New writes by clients
   * do not reduce it.
   */
  copiedChanges = 0;

  /**
   * @param deletes - Produce a deletion for each key in the slots, instead of a copy of its value.
   */
  constructor(deps: CopiesDeps, slots: SlotTable, deletes = false) {
    this.deps = deps;
    this.slots = slots;
    this.deletes = deletes;
    this.values = new ValueCopies(deps.databases, this.queue);
  }

  changed(keyspace: number, buffer: Buffer, start: number, end: number): void {
    if (keyspace >= internalKeyspace || this.hasOverflowed) return;
    if (this.slots[slotOf(buffer.subarray(start, end))] !== 1) return;
    const name = buffer.toString("latin1", start, end);
    if (this.changedKeys.has(name)) return;
    this.changedKeys.add(name);
    this.changedKeyCount += weightOf(name);
    this.hasOverflowed = this.changedKeyCount > changedKeysMax;
  }

  private unmark(name: string): void {
    if (this.changedKeys.delete(name)) this.changedKeyCount -= weightOf(name);
  }

  allChanged(): void {
    this.isFlushed = true;
  }

  /** The fraction of the keys that has been scanned, between 0 and 1. */
  get scannedShare(): number {
    return this.cursor / cursorEnd;
  }

  /**
   * A cautious estimate of the number of keys in the migrating slots, available after the first
   * call of `next`. Keys are scanned in hash order, so those found so far are a random sample. The
   * estimate extrapolates from that sample, and subtracts three standard deviations.
   */
  get keyCountMin(): number {
    const { foundCount, scannedShare } = this;
    const estimate = (foundCount - 3 * Math.sqrt(foundCount)) / scannedShare;
    return Math.max(foundCount, Math.floor(estimate));
  }

  /**
   * How much is left to copy, in keys: the changed keys, plus an equivalent for queued data and
   * partly copied large values. 0 means that all changes so far have been handed out for sending.
   */
  get changes(): number {
    const bytes = this.queue.bytes + this.values.remainingBytes;
    return this.changedKeyCount + Math.ceil(bytes / bytesPerKey);
  }

  /**
   * The amount of queued data, measured in keys, that must be sent before the scan of all keys can
   * go on. It builds up when clients edit large values that are being copied.
   */
  get blockingChanges(): number {
    return this.queue.hasRoom ? 0 : Math.floor(this.queue.bytes / bytesPerKey);
  }

  /**
   * Continues the scan of all keys in the slots, and returns the next batch for the target group,
   * or null once all keys have been read.
   * @throws SLOTS_VALUE_TOO_LARGE; STORE_RECORD_DAMAGED, and the errors of `requireLeader`.
   */
  async next(): Promise<MovedKey[] | null> {
    if (this.isScanned) return null;
    // Reserve room in the send queue for newly scanned keys. Otherwise, clients' edits of large
    // values could fill every batch, and the scan would never advance.
    let needsRoom = !this.deletes;
    return this.part(async () => {
      if (this.found.length === 0 && this.cursor < cursorEnd) await this.findKeys();
      if (needsRoom) this.queue.makeRoom();
      needsRoom = false;
      const hasMore = this.readSlice((db) => {
        if (this.values.copyMore(db, true)) return true;
        const key = this.found.pop();
        if (key !== undefined) this.read(db, key);
        return key !== undefined;
      });
      this.isScanned = !hasMore && this.cursor === cursorEnd;
      return !this.isScanned;
    });
  }

  private async findKeys(): Promise<void> {
    const { deps } = this;
    const page = await scanPage(deps, deps.databases.ids[0], BigInt(this.cursor));
    this.cursor = Number(page.cursor) || cursorEnd;
    this.found = page.keys.filter((one) => this.slots[slotOf(one)] === 1);
    this.foundCount += this.found.length;
  }

  /**
   * Returns the next batch of keys that have changed since they were read. If there is room left,
   * the batch also continues the large values that are only partly copied.
   * @throws the same errors as `next`.
   */
  async nextChanged(): Promise<MovedKey[]> {
    // Use one iterator for the whole batch, because each new iterator would be slow to skip over
    // the names that have already been deleted from the set.
    const names = this.changedKeys.values();
    const step = (db: Database): boolean => {
      const name = names.next().value;
      if (name === undefined) return this.values.copyMore(db);
      const key = Buffer.from(name, "latin1");
      if (this.isAhead(key)) this.unmark(name);
      else this.read(db, key);
      return true;
    };
    return this.part(() => this.readSlice(step));
  }

  /**
   * True if the scan of all keys has not reached this key yet. A change to such a key can be
   * ignored, because the scan will read the new value anyway.
   */
  private isAhead(key: Buffer): boolean {
    if (this.cursor === cursorEnd) return false;
    const { keys, databases } = this.deps;
    keys.root(databases.ids[0], key, 0, key.length, physical, 0);
    return physical.readUInt32BE(0) >= this.cursor;
  }

  private read(db: Database, key: Buffer): void {
    this.unmark(key.toString("latin1"));
    if (this.deletes) this.values.delete(key);
    else {
      this.requireRulesKept(db, key);
      this.values.read(db, key);
    }
  }

  /** A single group accepts rules across slots, but a rule cannot span two groups. */
  private requireRulesKept(db: Database, key: Buffer): void {
    const series = seriesAt(db, key);
    const parted = series && partnersOf(series).find((one) => this.slots[slotOf(one.key)] !== 1);
    if (!parted) return;
    const detail = `a rule links time series in slots ${slotOf(key)} and ${slotOf(parted.key)}`;
    const todo =
      "move both slots at once, or RENAME the two series so that they have the same hash tag. " +
      "TS.INFO shows the rules of the keys that CLUSTER GETKEYSINSLOT lists";
    throw new StrongroomError("SLOTS_MOVE_FAILED", detail, { todo });
  }

  /**
   * Builds one batch of keys for the target group, by calling `slice` to read more keys until it
   * returns false or the batch is full.
   */
  private async part(slice: () => boolean | Promise<boolean>): Promise<MovedKey[]> {
    for (let left = partSlicesMax; left > 0; left--) {
      await this.deps.node.scheduler.delay(pauseMs);
      if (!(await slice()) || !this.queue.hasRoom) break;
    }
    const before = this.changes;
    const part = this.queue.takePart();
    this.copiedChanges += before - this.changes;
    return part;
  }

  /**
   * Calls `step` to read keys until one time slice is used up or the send queue is full.
   * @returns false if `step` has reported that nothing is left to read.
   */
  private readSlice(step: (db: Database) => boolean): boolean {
    const { queue, values, changes: before } = this;
    const { begunBytes } = values;
    const { engine, state, node } = this.deps;
    // Check that this node still leads, because a deposed leader may have closed its store.
    state.requireLeader();
    const endMs = node.clock.monotonicMs() + sliceMsMax;
    let hasMore = true;
    let failure: unknown = null;
    const slice = look(({ db }) => {
      // Catch exceptions here and rethrow them below, because the command engine would turn them
      // into a Redis error reply, which is discarded.
      try {
        while (hasMore && queue.hasRoom) {
          hasMore = step(db);
          if (node.clock.monotonicMs() > endMs) break;
        }
      } catch (error) {
        failure = error;
      }
    });
    engine.read(slice, 0, new Args(), discardReply);
    if (failure !== null) throw failure;
    // A changed key counts as one unit of work until it is read. If it turns out to be a large
    // value, the remaining work jumps. Do not count that jump as negative progress.
    this.copiedChanges += before - this.changes + (values.begunBytes - begunBytes) / bytesPerKey;
    return hasMore;
  }
}
