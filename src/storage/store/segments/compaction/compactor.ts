/**
 * Decides which segments to compact, and how fast. The store only appends, so compaction is what
 * reclaims the space of old records, and what moves data to a new key. `compaction.ts` performs one
 * compaction. It has a worker thread of its own, so that a flush never queues behind its copying.
 *
 * The compactor is idle until `wake` is called, and then works until nothing is due. After `stop`
 * or a fatal error, it never runs again. It chooses its work in this order:
 *
 * 1. Segments that are entirely dead. They are removed without a copy, which works on a full disk.
 * 2. Space: the segments with the largest share of dead records. Deleted keys also occupy the index
 *    until they have been compacted.
 * 3. A request to re-encrypt everything under one key. It alternates with 2, so neither starves.
 * 4. Background: segments under a key that is no longer active, so that old keys fall out of use.
 *
 * Other components can also ask for particular segments, to repair them or to purge old rows.
 *
 * Invariants:
 *
 * - One compaction runs at a time (`turn`), in small steps and at a limited rate, so that it barely
 *   delays commands. The rate rises when space is scarce.
 * - Only closed segments are compacted, and one manifest write replaces them with their copy. A
 *   crash leaves either the old segments or the new one, so no progress has to be stored.
 * - Data is copied to a newer key only after all earlier deletions are in the store, because
 *   deleted data would otherwise outlive the old key. The exception is a shortage of disk space, in
 *   which the flush itself may need the space that compaction frees.
 * - A segment is never removed if one of its live records cannot be read.
 *
 * Example: a compaction of three segments meets a corrupted record in the second. It discards its
 * output, so all three segments stay as they were, and the second is quarantined with an alarm and
 * reported to the scrubber. The next compaction chooses among the other segments. A full disk also
 * discards the output, and compaction resumes at the next `wake`. Any other write error stops the
 * compactor and fails the store.
 *
 * See docs/design/keys.md#re-encryption and docs/design/storage.md#the-store.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../../../../base/errors.ts";
import { withTimeout } from "../../../../base/timeout.ts";
import type { ControlName } from "../state/control-records.ts";
import { StaleClearSegment } from "../state/manifest-writer.ts";
import type { Segment } from "../state/store-state.ts";
import { Compaction, type CompactionInput, type StoreParts } from "./compaction.ts";
import {
  type CompactorOptions,
  compactorDefaults,
  type DiskShortage,
  noShortage,
} from "./compactor-options.ts";
import { ExpiredBytes } from "./expired-bytes.ts";
import type { Expiry } from "./live-records.ts";
import { Quarantine } from "./quarantine.ts";
import { type RewriteProgress, type RewriteRequest, RewriteRequests } from "./rewrite-requests.ts";

/** Factor applied to the copy rate while many bytes are being flushed. */
const busyShare = 1 / 2;
const victimsMax = 32;
/** A compaction keeps about this many bytes for each record of its segments in memory. */
const heldRecordBytes = 64;
/** The index is crowded if fewer than this fraction of its slots are free, and more are dead. */
const spareSlotsShare = 1 / 10;
/** An open segment that is almost entirely dead is closed early only if that frees this much. */
const openDeadBytesMin = 1 << 20;
const urgencyMax = 8;
/** A segment with this fraction of dead records is compacted even in a small store. */
const idleShareMin = 0.95;
/** Merge small segments, which restarts leave behind, once there are this many. */
const smallMax = 16;
/** Delay in milliseconds after STORE_DISK_FULL. */
const fullPauseMs = 200;
/**
 * Maximum length of a single throttling pause, in milliseconds. It bounds how long stopping takes.
 */
const pauseMsMax = 50;

/** A compaction to run, and its reason, which determines the copy rate. */
interface Work {
  readonly reason: "space" | "order" | "background" | "purge" | "repair";
  /** For `order` and `background`: the key that the victims are sealed under. */
  readonly keyId: number;
  readonly victims: readonly Segment[];
}

const nothing: Work = { reason: "space", keyId: 0, victims: [] };

export class Compactor {
  /** True once the disk has been full. From then on `idleBytes` is ignored. */
  private wasFull = false;
  private shortage = noShortage;
  compactions = 0;
  compactedBytes = 0;
  /**
   * Called before the first copy from an older key to the active one. Resolves when the store
   * contains all earlier deletions, so that no deleted data reaches the new key.
   */
  flushDeletions: () => Promise<void> = () => Promise.resolve();
  /** The number of slots that the index may have. */
  indexSlotsMax = (): number => Number.POSITIVE_INFINITY;
  /** True if a keyspace was dropped since the open segment was last examined. */
  private hasDropped = false;
  /** The newest active key for which `flushDeletions` has resolved. */
  private flushedFor = -1;
  private options: CompactorOptions;
  private readonly input: CompactionInput;
  private readonly parts: StoreParts;
  private readonly rotate: () => Promise<void>;
  private turn: Promise<unknown> = Promise.resolve();
  private readonly orders = new RewriteRequests();
  /** The running compaction. */
  private current: { readonly work: Work; readonly compaction: Compaction } | null = null;
  /** True if the last compaction freed space, so a rewrite request goes next. */
  private madeRoom = false;
  private readonly expired: ExpiredBytes;
  private readonly aside: Quarantine;
  /** A closed segment never changes, so each is read once. */
  private readonly oldestTombstones = new WeakMap<Segment, bigint | null>();
  private running: Promise<void> | null = null;
  private discarding: Expiry["discarding"] | null = null;
  private stopped = false;
  private again = false;

  constructor(
    input: CompactionInput & { readonly options: Partial<CompactorOptions> },
    parts: StoreParts,
    rotate: () => Promise<void>,
  ) {
    this.input = input;
    this.options = { ...compactorDefaults, ...input.options };
    this.parts = parts;
    this.rotate = rotate;
    this.expired = new ExpiredBytes(parts.storeState.index);
    this.aside = new Quarantine(this.options.alarm);
  }

  /** Reports the keys that are discarded because they have expired, which no log entry does. */
  watchExpired(listener: Expiry["discarding"] | null): void {
    this.discarding = listener;
  }

  /** Frees space more aggressively while it is scarce. Null means that there is enough. */
  setShortage(shortage: DiskShortage | null): void {
    this.shortage = shortage ?? noShortage;
    if (shortage === null) return;
    this.wasFull = true;
    this.wake();
  }

  /** From now on, does only the work that it is asked for, and does not limit its rate. */
  serveRequestsOnly(): void {
    const rates = { bytesPerSecond: Infinity, backgroundBytesPerSecond: Infinity };
    this.options = { ...this.options, ...rates, automatic: false };
  }

  /** Checks for work after a change in the store. */
  wake(): void {
    if (this.stopped || (!this.options.automatic && !this.orders.any)) return;
    this.expired.tick();
    this.aside.tick();
    this.again = true;
    this.running ??= this.loop();
  }

  /** Like `wake`, after the records of a keyspace have died. No further write may follow. */
  keyspaceDropped(): void {
    this.hasDropped = true;
    this.wake();
  }

  /** Stops the running compaction and discards its output. */
  async stop(): Promise<void> {
    this.stopped = true;
    await this.running;
    await this.turn;
  }

  private async loop(): Promise<void> {
    try {
      while (this.again && !this.stopped) {
        this.again = false;
        await this.input.scheduler.yieldNow();
        if (this.options.automatic) await this.findExpired();
        if (this.wantsOpenSegment()) await this.closeOpenSegment();
        while (await this.once(() => this.due())) {
          this.again = true;
          if (this.wantsOpenSegment()) await this.closeOpenSegment();
        }
      }
    } finally {
      this.running = null;
    }
  }

  private get isIndexCrowded(): boolean {
    const { indexSlots, index } = this.parts.storeState;
    const slotsMax = this.indexSlotsMax();
    const spare = slotsMax * spareSlotsShare;
    return slotsMax - indexSlots < spare && indexSlots - index.keyspaceCounts.puts() > spare;
  }

  /** True if the open segment holds space or slots that must not wait until it is full. */
  private wantsOpenSegment(): boolean {
    const { storeState, flusher } = this.parts;
    const { hasDropped } = this;
    this.hasDropped = false;
    const open = storeState.segments.get(flusher.openNumber);
    if (open === undefined || !this.options.automatic) return false;
    const deadBytesMin = Math.max(openDeadBytesMin, open.recordBytes * idleShareMin);
    if (hasDropped && open.deadBytes >= deadBytesMin) return true;
    return this.isIndexCrowded && open.records > (this.indexSlotsMax() * spareSlotsShare) / 4;
  }

  private async closeOpenSegment(): Promise<void> {
    try {
      await this.rotate();
    } catch (error) {
      if (!isStrongroomError(error, "STORE_DISK_FULL", "STORE_CLOSED"))
        this.parts.flusher.fail(error);
    }
  }

  /** Runs the work that `pick` chooses. @returns False if there is none, or if it must wait. */
  private once(pick: () => Work): Promise<boolean> {
    const result = this.turn.then(async () => {
      const work = this.stopped || this.input.keys.mayWrite === false ? nothing : pick();
      if (work.victims.length === 0) return false;
      if (this.awaitsDeletions(work) && !(await this.untilDeletionsFlushed())) return false;
      return this.perform(work);
    });
    this.turn = result.catch(() => {});
    return result;
  }

  /** Freeing space on a full disk does not wait, because a flush may need that space. */
  private awaitsDeletions({ reason, victims }: Work): boolean {
    if (reason === "space" && this.shortage !== noShortage) return false;
    const { keyId } = this.input.keys.active();
    const copies = (one: Segment) => one.header.keyId !== keyId && one.deadBytes < one.recordBytes;
    return keyId !== this.flushedFor && victims.some(copies);
  }

  /** @returns False if the work must wait for the next `wake`. */
  private async untilDeletionsFlushed(): Promise<boolean> {
    const { keyId } = this.input.keys.active();
    const done = (): void => {
      this.flushedFor = keyId;
    };
    // The flusher reports its own errors.
    const flushing = this.flushDeletions().then(done, () => {});
    const ended = flushing.then(() => true);
    while (!(await withTimeout(this.input.scheduler, pauseMsMax, ended)))
      if (this.stopped || this.shortage.urgent) break;
    return this.flushedFor === keyId;
  }

  private compactionOf(work: Work): Compaction {
    return new Compaction(this.input, this.parts, {
      stepBytes: this.options.stepBytes,
      // The key may change before the output is created.
      stopping: () => this.withdrawn(work) || this.awaitsDeletions(work),
      throttle: (bytes) => this.throttle(work, bytes),
      quarantine: (victim, error) => {
        if (work.reason === "repair") return;
        this.parts.storeState.suspects.add(victim.header.number);
        this.aside.add(victim, error);
      },
      discarding: (physical, at) => this.discarding?.(physical, at),
    });
  }

  private async perform(work: Work): Promise<boolean> {
    const compaction = this.compactionOf(work);
    this.current = { work, compaction };
    this.madeRoom = work.reason === "space";
    try {
      const outcome = await compaction.run(work.victims);
      if (outcome === "done") this.compactions++;
      // A withdrawn request also stops a compaction, and other work may be due.
      return outcome !== "stopped" || !this.stopped;
    } catch (error) {
      // The output was started unencrypted, but the encryption cutover happened first, so retry.
      if (error instanceof StaleClearSegment) return true;
      if (isStrongroomError(error, "STORE_DISK_FULL")) {
        this.wasFull = true;
        await this.input.scheduler.delay(fullPauseMs);
        return false;
      }
      this.stopped = true;
      this.parts.flusher.fail(error);
      return false;
    } finally {
      this.current = null;
      this.compactedBytes += compaction.copiedBytes;
    }
  }

  /** Returns true if the work is no longer wanted. */
  private withdrawn({ reason, keyId }: Work): boolean {
    if (this.stopped) return true;
    if (reason === "order") return this.orders.of(keyId)?.paused !== false;
    return reason === "background" && this.orders.of(keyId)?.paused === true;
  }

  /** Waits as long as necessary to limit the copy rate, which may change during the wait. */
  private async throttle(work: Work, bytes: number): Promise<void> {
    await this.input.scheduler.yieldNow();
    for (let owed = bytes; owed > 0 && !this.withdrawn(work);) {
      const perMs = this.rateOf(work) / 1000;
      if (!(owed / perMs >= 1)) return;
      const ms = Math.min(owed / perMs, pauseMsMax);
      await this.input.scheduler.delay(ms);
      owed -= ms * perMs;
    }
  }

  /**
   * Returns the copy rate in bytes per second. When more than half of the store is dead, freeing
   * space takes priority over the requested rates.
   */
  private rateOf({ reason, keyId }: Work): number {
    const urgency = this.urgency();
    const forSpace =
      this.options.bytesPerSecond * urgency * (this.parts.warmer.busy ? busyShare : 1);
    if (reason !== "order" && reason !== "background") return forSpace;
    const order = this.orders.of(keyId);
    const wished = order?.bytesPerSecond ?? this.options.backgroundBytesPerSecond;
    return urgency > 1 ? Math.max(wished, forSpace) : wished;
  }

  private urgency(): number {
    if (this.shortage.urgent || this.isIndexCrowded) return urgencyMax;
    let live = 0;
    let dead = 0;
    for (const segment of this.parts.storeState.segments.values()) {
      live += segment.recordBytes - segment.deadBytes;
      dead += segment.deadBytes;
    }
    return dead <= live ? 1 : Math.min(urgencyMax, (dead / Math.max(live, 1)) ** 2);
  }

  private candidates(): Segment[] {
    const open = this.parts.flusher.openNumber;
    return [...this.parts.storeState.segments.values()].filter(
      (segment) =>
        segment.closed &&
        !segment.leaving &&
        segment.corruption === null &&
        segment.header.number !== open,
    );
  }

  private deadOf(segment: Segment): number {
    const expired = this.expired.of(segment.header.number);
    return Math.min(segment.deadBytes + expired, segment.recordBytes);
  }

  private due(): Work {
    const { isIndexCrowded } = this;
    const share = (segment: Segment): number => {
      if (segment.recordBytes === 0) return 1;
      // A tombstone takes few bytes, but a whole slot.
      const ofRecords = isIndexCrowded ? segment.deadRecords / segment.records : 0;
      return Math.max(this.deadOf(segment) / segment.recordBytes, ofRecords);
    };
    const { automatic } = this.options;
    const usual = this.idle() ? idleShareMin : this.options.deadShareMin;
    const forIndex = isIndexCrowded ? Number.MIN_VALUE : 1;
    const shareMin = Math.min(usual, this.shortage.deadShareMin, forIndex);
    const all = this.candidates()
      .map((segment) => ({ segment, dead: share(segment) }))
      .sort((one, other) => other.dead - one.dead)
      .map(({ segment }) => segment);
    // Remove fully dead segments first: that needs no copy, so it works on a full disk.
    const wanted = (one: Segment) =>
      automatic || this.orders.of(one.header.keyId)?.paused === false;
    const dead = all.filter((segment) => share(segment) >= 1 && wanted(segment));
    if (dead.length > 0) return { ...nothing, victims: this.fitting(dead) };
    const isSmall = (segment: Segment) => segment.length < this.options.outputBytes / 8;
    const merge = all.filter(isSmall).length >= smallMax;
    const room = all.filter(
      (segment) => automatic && (share(segment) >= shareMin || (merge && isSmall(segment))),
    );
    // A follower writes under the old key until it has registered under the new one. Until then, a
    // rewrite would copy its own output endlessly.
    const order = this.orders.next(
      (keyId) =>
        all.some((one) => one.header.keyId === keyId) && keyId !== this.input.keys.active().keyId,
    );
    if (room.length > 0 && (order === null || !this.madeRoom))
      return { ...nothing, victims: this.fitting(room) };
    if (order !== null) return this.under("order", order.keyId, all);
    return automatic ? this.background(all) : nothing;
  }

  private under(reason: "order" | "background", keyId: number, all: readonly Segment[]): Work {
    const victims = this.fitting(all.filter((one) => one.header.keyId === keyId));
    return { reason, keyId, victims };
  }

  /** Re-encrypts segments of inactive keys, whatever their share of live records. */
  private background(all: readonly Segment[]): Work {
    const { keyId } = this.input.keys.active();
    const old = all.find(
      ({ header }) => header.keyId !== keyId && this.orders.of(header.keyId) === null,
    );
    return old === undefined ? nothing : this.under("background", old.header.keyId, all);
  }

  /** Returns true while the store is small and the disk has never been full. */
  private idle(): boolean {
    if (this.wasFull) return false;
    let bytes = 0;
    for (const { length } of this.parts.storeState.segments.values()) bytes += length;
    return bytes <= this.options.idleBytes;
  }

  /**
   * Selects segments whose live records fit into one output segment; at least one, unless the disk
   * has no space for it.
   */
  private fitting(due: readonly Segment[]): Segment[] {
    const victims: Segment[] = [];
    const { roomBytes } = this.shortage;
    const recordsMax = this.options.hintBytes / heldRecordBytes;
    let live = 0;
    let records = 0;
    for (const segment of due) {
      const bytes = segment.recordBytes - this.deadOf(segment);
      if (bytes > 0 && live + bytes > roomBytes) continue;
      live += bytes;
      records += segment.records;
      const full = live > this.options.outputBytes || victims.length === victimsMax;
      if (victims.length > 0 && (full || records > recordsMax)) break;
      victims.push(segment);
    }
    return victims;
  }

  private findExpired(): Promise<void> {
    const nowMs = Number(this.parts.flusher.durable.commitTs >> 16n);
    return this.expired.find(nowMs, this.input.scheduler, () => this.stopped);
  }

  /** Compacts every segment that holds dead records, including the open one. */
  async compact(): Promise<void> {
    await this.rotate();
    this.aside.retry();
    const met = new Set<Segment>();
    const pick = (): Work => {
      const due = this.candidates().filter((one) => one.deadBytes > 0 && !met.has(one));
      const victims = this.fitting(due);
      for (const victim of victims) met.add(victim);
      return { ...nothing, victims };
    };
    while (await this.once(pick));
  }

  /**
   * Tries to replace a corrupted segment, even one in quarantine. That succeeds if the corruption
   * affects no live record. Otherwise nothing changes.
   * @throws STORE_*, if the segment is open and cannot be closed.
   */
  async replace(segment: Segment): Promise<void> {
    if (!segment.closed) await this.rotate();
    const { segments } = this.parts.storeState;
    await this.once(() => {
      const isListed = segments.has(segment.header.number) && !segment.leaving;
      return { reason: "repair", keyId: 0, victims: this.fitting(isListed ? [segment] : []) };
    });
  }

  /** Returns the work left for a key, minus the progress of the running compaction. */
  rewriteProgress(keyId: number): RewriteProgress {
    const progress = { keyId, segmentsLeft: 0, bytesLeft: 0, recordsLeft: 0, corrupted: 0 };
    for (const segment of this.parts.storeState.segments.values()) {
      if (segment.header.keyId !== keyId || segment.leaving) continue;
      progress.segmentsLeft++;
      progress.bytesLeft += segment.length;
      progress.recordsLeft += segment.records;
      if (segment.corruption !== null) progress.corrupted++;
    }
    const { current } = this;
    const ours = current?.work.victims[0]?.header.keyId === keyId && current.work.keyId === keyId;
    if (ours) progress.bytesLeft -= Math.min(current.compaction.readBytes, progress.bytesLeft);
    return progress;
  }

  /**
   * Requests that everything under an inactive key be re-encrypted. Replaces an earlier request for
   * that key. The work continues until nothing is left, and alternates with compactions that free
   * space. Requests are not durable: the caller resubmits them after a restart.
   */
  order(order: RewriteRequest): void {
    this.orders.set(order);
    if (!order.paused) this.aside.retry();
    this.wake();
  }

  /** Removes a request. Background compaction then re-encrypts the rest. */
  withdraw(keyId: number): void {
    this.orders.delete(keyId);
    this.wake();
  }

  /** Closes the open segment, then re-encrypts everything under a key. @returns The work left. */
  async rewrite(keyId: number): Promise<RewriteProgress> {
    await this.rotate();
    this.aside.retry();
    this.orders.set({ keyId, bytesPerSecond: this.options.bytesPerSecond, paused: false });
    const pick = (): Work =>
      this.orders.of(keyId)?.paused === false
        ? this.under("order", keyId, this.candidates())
        : nothing;
    try {
      while (await this.once(pick));
    } finally {
      this.orders.delete(keyId);
    }
    return this.rewriteProgress(keyId);
  }

  /**
   * Performs one step toward removing the tombstones up to a commit timestamp. With the index key,
   * a tombstone would confirm a guessed key name. Call after a rewrite, when no older copy needs
   * them.
   * @returns the bytes of the closed segments that had such a tombstone before the step.
   * @throws STORE_CLOSED, and the errors of reading a segment.
   */
  async clearTombstones(untilTs: bigint): Promise<number> {
    const look = this.turn.then(() => this.holdersOfTombstones(untilTs));
    this.turn = look.catch(() => {});
    const holders = await look;
    const pick = (): Work => {
      const victims = this.candidates().filter((segment) => holders.has(segment));
      return { reason: "purge", keyId: 0, victims: this.fitting(victims) };
    };
    if (holders.size > 0) await this.once(pick);
    return [...holders].reduce((sum, { length }) => sum + length, 0);
  }

  private async holdersOfTombstones(untilTs: bigint): Promise<Set<Segment>> {
    const { oldestTombstones, parts } = this;
    const holders = new Set<Segment>();
    for (const segment of [...parts.storeState.segments.values()].filter(({ closed }) => closed)) {
      if (this.stopped) throw new StrongroomError("STORE_CLOSED");
      if (!oldestTombstones.has(segment))
        oldestTombstones.set(segment, await this.compactionOf(nothing).oldestTombstone(segment));
      const oldest = oldestTombstones.get(segment) ?? null;
      if (oldest !== null && oldest <= untilTs) holders.add(segment);
    }
    return holders;
  }

  /** Returns the numbers of segments that hold an older version of one of these control records. */
  olderControls(rows: readonly ControlName[]): number[] {
    const { controls } = this.parts.storeState;
    return [...new Set(rows.flatMap((row) => controls.holdersOfOlder(row)))];
  }

  /**
   * Compacts every segment that holds an older version of one of these control records, so that the
   * old versions are no longer in any file. Closes the open segment first.
   * @returns Segments that still hold one: quarantined segments, or all if the disk was full.
   */
  async clearControls(rows: readonly ControlName[]): Promise<number[]> {
    await this.rotate();
    this.aside.retry();
    const holding = () => new Set(this.olderControls(rows));
    const pick = (): Work => {
      const numbers = holding();
      const victims = this.candidates().filter(({ header }) => numbers.has(header.number));
      return { reason: "purge", keyId: 0, victims: this.fitting(victims) };
    };
    while (await this.once(pick));
    return [...holding()];
  }
}
