/**
 * Collects writes into a batch while earlier batches become durable, seals each batch once, and
 * appends it to the log. All entries pass through it. After a failed append it proposes nothing
 * until all pending entries have completed: their sequence numbers would follow a gap, which makes
 * them no-ops.
 * @module
 */
import { assert } from "../../base/assert.ts";
import { equalBytes } from "../../base/bytes.ts";
import type { Admission } from "../../control/admit.ts";
import { droppedEntriesMax } from "../../formats/codec/control.ts";
import type { Args } from "../../state/commands/args.ts";
import type { AppendDone } from "../../storage/log/log.ts";
import type { Client, QueuedCommand } from "../api/engine-api.ts";
import { Histogram } from "../counters/histogram.ts";
import type { ChangeEstimate } from "./change-estimate.ts";
import {
  type AuditedWrite,
  BatchPool,
  type PendingBatch,
  type PendingControl,
  type Placement,
  type TransactionGuard,
} from "./pending-batch.ts";
import type { EntryTap, ProposerDeps } from "./proposer-ports.ts";

/** Size at which a batch is proposed. The log keeps buffers for entries of 1 MiB. */
const batchBytesMax = 960 << 10;
/**
 * Maximum number of entries that are proposed but not yet applied, so that one can be written while
 * the next is sealed. Other nodes rely on this bound to conclude that an entry with this many
 * successors in its session has finished.
 */
const inFlightMax = droppedEntriesMax;
/**
 * Maximum number of bytes in flight to the disk. A larger entry is sent on its own, so large values
 * have to wait.
 */
const sentBytesMax = 32 << 20;
/** Limit on the total estimated change of all unapplied batches. */
const growthMax = 128 << 20;
/** Maximum number of retries for a batch. More would indicate a fault, so the batch then fails. */
const returnsMax = 8;
/** Maximum value of a timestamp's logical counter. */
const logicalMax = 0xffff;

/** Describes the commands passed to `wroteEncoded`, numbered from 0. */
export interface EncodedWrites {
  codeOf(n: number): number;
  argumentsOf(n: number): Args;
}

export class Proposer {
  /** Total size of the batches that are not durable yet. */
  bytes = 0;
  /** If set, everything not yet proposed is answered with this error, in order. */
  refusing: Error | null = null;
  /** If true, only control entries are proposed, and everything else waits. */
  private holding = false;
  /** Time from the append until the commands were answered, counted per command. */
  readonly durations = new Histogram();
  batches = 0;
  /** Timestamp of the oldest entry that may still renew a key, or Infinity if there is none. */
  pendingMs = Infinity;
  /** The batches of those entries, in order. */
  private readonly renewing: PendingBatch[] = [];
  private tap: EntryTap | null = null;
  private readonly deps: ProposerDeps;
  private readonly pool = new BatchPool();
  private open: PendingBatch;
  private readonly queue: PendingBatch[] = [];
  /** The batches whose append has not completed, in order. */
  private readonly sent: PendingBatch[] = [];
  private readonly appended: AppendDone = (error, index) => {
    const batch = this.sent.shift();
    // A log that is being closed may still refuse a batch that was abandoned.
    if (batch !== undefined) this.completed(batch, error, index);
  };
  /**
   * Number of entries that are not durable yet, and number of entries that are not released yet.
   */
  private inFlight = 0;
  private held = 0;
  private sentBytes = 0;
  /** Number of unreleased batches that may contain a SWAPDB, and that contain expired keys. */
  swapping = 0;
  expiring = 0;
  private keeping = 0;
  /** Number of commands in unreleased batches. */
  writes = 0;
  /** Total number of commands submitted. */
  written = 0;
  /** Estimated change of all unreleased batches. */
  private growing = 0;
  private exclusive = false;
  private recovering = false;
  /** A batch that could not be sealed. It is answered after the earlier ones. */
  private unsealed: { batch: PendingBatch; error: Error } | null = null;
  /**
   * No-op batches, in order. Once all batches are released, these are proposed again before any
   * others.
   */
  private readonly toRetry: PendingBatch[] = [];
  private scheduled = false;
  /** Timestamp of the last batch: milliseconds and a logical counter. */
  private lastMs = 0;
  private lastLogical = 0;
  private nextSeq = 0;
  private readonly idleWaiters: (() => void)[] = [];
  private readonly turn = (): void => {
    this.scheduled = false;
    this.pump();
  };

  constructor(deps: ProposerDeps) {
    this.deps = deps;
    this.open = this.pool.take();
  }

  /** Passes every appended entry to `tap`. Call with null to stop. */
  observe(tap: EntryTap | null): void {
    assert(tap === null || this.tap === null, "the proposer already has an observer");
    this.tap = tap;
  }

  /** Continues with the next sequence number of the session. */
  restart(): void {
    assert(this.inFlight === 0, "the session changed while entries were in flight");
    const { sealer, applier } = this.deps;
    this.nextSeq = sealer.restart() + 1;
    if (sealer.session !== 0n) applier.entered(sealer.session);
  }

  write(client: Client | null, code: number, db: number, args: Args): void {
    const { buffer, starts, ends, first, count } = args;
    let bytes = 7 + 4 * count;
    for (let n = first; n < first + count; n++) bytes += ends[n] - starts[n];
    const batch = this.open;
    batch.need(bytes);
    const { writer } = batch;
    writer.head(code, db);
    writer.u32(count);
    for (let n = first; n < first + count; n++) writer.argument(buffer, starts[n], ends[n]);
    const calls = this.deps.probe.times(code, bytes);
    if (calls > 0) batch.time(code, args, calls);
    this.added(batch, client, bytes);
  }

  /**
   * Reserves space in the open batch. The caller encodes commands after `at`, and then calls
   * `wroteEncoded` before any other method.
   */
  reserve(bytes: number): { readonly buffer: Buffer; readonly at: number } {
    this.open.need(bytes);
    return this.open.writer;
  }

  /** Adds `count` short writes that end at `end` in the buffer from `reserve`. */
  wroteEncoded(client: Client, count: number, end: number, writes: EncodedWrites): void {
    const batch = this.open;
    const { writer } = batch;
    const bytes = end - writer.at;
    writer.at = end;
    for (let n = 0; n < count; n++) {
      const code = writes.codeOf(n);
      const calls = this.deps.probe.timesShort(code);
      if (calls > 0) batch.time(code, writes.argumentsOf(n), calls);
      if (n < count - 1) this.count(batch, client);
    }
    this.added(batch, client, bytes);
  }

  /**
   * Number of writes that fit into the open batch, at least 1.
   * @param bytes - The number of bytes that each write changes.
   */
  roomFor(bytes: number): number {
    return Math.max(1, Math.floor((this.changeMax - this.open.growth.bytes) / bytes));
  }

  /** The estimate of the open batch. Update it before the next command is written. */
  get changeEstimate(): ChangeEstimate {
    return this.open.growth;
  }

  /**
   * Adds the estimate of the next request. If it does not fit alongside the earlier requests, it
   * goes to a new batch, so that the state machine refuses none of them.
   */
  expect(bytes: number, units: number): void {
    const { growth, keeps, swaps } = this.open;
    if (growth.bytes + bytes > this.changeMax || growth.units + units > this.unitsMax) {
      this.close();
      // The request may have set these marks.
      if (keeps) this.keeps();
      if (swaps) this.swaps();
    }
    this.open.growth.bytes += bytes;
    this.open.growth.units += units;
  }

  /** Estimated change at which a batch is proposed. */
  private get changeMax(): number {
    return this.deps.settings.memory.entryChangeMax / 2;
  }

  /** Estimated work at which a batch is proposed. */
  private get unitsMax(): number {
    return this.deps.settings.workBudget / 4;
  }

  /** Records the outcome of the next command in the audit log. */
  audits(write: AuditedWrite): void {
    this.open.audited.set(this.open.writer.count, write);
  }

  /** Marks the open batch as possibly containing a SWAPDB. */
  swaps(): void {
    if (!this.open.swaps) this.swapping++;
    this.open.swaps = true;
  }

  /** Requires the open batch to be durable before it is applied, regardless of `appendfsync`. */
  syncs(): void {
    this.open.syncs = true;
  }

  /** Prevents page eviction until the open batch has been applied. */
  keeps(): void {
    if (!this.open.keeps) this.keeping++;
    this.open.keeps = true;
  }

  /** True while pending writes rely on pages in memory. */
  get keepsPages(): boolean {
    return this.keeping > 0 && this.writes > 0;
  }

  /**
   * Proposes deleting whichever of these keys have expired. `code` selects another kind of removal.
   */
  expire(db: number, keys: readonly Buffer[], code?: number): void {
    if (!this.open.expires) this.expiring++;
    this.added(this.open, null, this.open.addExpired(db, keys, code));
  }

  /** Starts a new batch if the next transaction needs one. Call before it marks the open batch. */
  place(placement: Placement): void {
    const { early, writer } = this.open;
    if (placement === "first" || (placement === "early" && early.length < writer.count))
      this.close();
  }

  transaction(
    client: Client,
    commands: readonly QueuedCommand[],
    guard: TransactionGuard | null,
  ): void {
    this.added(this.open, client, this.open.addTransaction(commands, guard));
  }

  private count(batch: PendingBatch, client: Client | null): void {
    batch.clients.push(client);
    batch.writer.count++;
    this.writes++;
    this.written++;
  }

  private added(batch: PendingBatch, client: Client | null, bytes: number): void {
    this.count(batch, client);
    batch.counted += bytes;
    this.bytes += bytes;
    const { growth } = batch;
    const isLarge =
      growth.bytes >= this.changeMax || (growth.units > 0 && growth.units >= this.unitsMax);
    if (batch.writer.at >= batchBytesMax || isLarge) this.close();
    if (this.scheduled) return;
    this.scheduled = true;
    this.deps.defer(this.turn);
  }

  /**
   * Proposes a control entry. Resolves with its index once it was applied.
   * @param applied - Called after the entry was applied and before anything else is proposed.
   *   Change the session or key for the next entry here.
   */
  control(
    opens: bigint | null,
    build: PendingControl["build"],
    applied: () => void,
  ): Promise<number> {
    return new Promise((resolve, reject) => {
      this.close();
      const batch = this.pool.take();
      batch.control = { opens, build, applied, resolve, reject, payload: Buffer.alloc(0) };
      this.queue.push(batch);
      this.pump();
    });
  }

  /** Closes the open batch. */
  private close(): void {
    if (this.open.empty) return;
    this.queue.push(this.open);
    this.open = this.pool.take();
  }

  private pump(): void {
    if (this.refusing !== null) {
      // Answer the batches that are already in the log first, to preserve the order of replies.
      if (this.held === 0) this.failAll(this.refusing);
      return;
    }
    while (!this.recovering && !this.exclusive && this.held < inFlightMax) {
      if (this.queue.length === 0 && !this.holding && !this.isDelayed) this.close();
      if (this.holding) this.preferControl();
      const batch = this.queue[0];
      if (batch === undefined) break;
      // A control entry may change keys and the session, so it waits until all earlier entries are
      // released, and until the effects of the last control entry are durable.
      if (batch.control !== null && (this.held > 0 || this.deps.applier.settling)) break;
      if (batch.early.length > 0 && this.held > 0) break;
      if (this.inFlight > 0 && this.sentBytes + batch.counted > sentBytesMax) break;
      if (batch.control === null && (this.holding || this.waits(batch))) break;
      this.queue.shift();
      this.exclusive = batch.control !== null;
      this.propose(batch);
    }
    if (this.quiet) this.idle();
  }

  private get isDelayed(): boolean {
    const { clients, counted } = this.open;
    return this.deps.commitDelay?.holds(clients.length, counted, this.held > 0, this.turn) === true;
  }

  /** Limits the unflushed data, which must fit into one run, even after a restart. */
  private waits(batch: PendingBatch): boolean {
    const growing = this.growing + batch.growth.bytes;
    return this.deps.flusher.backpressure || (this.growing > 0 && growing > growthMax);
  }

  /** Called after a flush, and when the effects of a control entry are durable. */
  wake(): void {
    this.pump();
  }

  /** True if no batch is open or pending, and all effects are durable. */
  get quiet(): boolean {
    const waiting = this.queue.length > 0 || !this.open.empty;
    return this.held === 0 && !waiting && !this.deps.applier.settling;
  }

  private propose(batch: PendingBatch): void {
    const { clock, log, machine, sealer } = this.deps;
    const { control } = batch;
    const opens = control?.opens ?? null;
    batch.session = opens ?? sealer.session;
    batch.seq = opens !== null ? 0 : this.nextSeq++;
    this.inFlight++;
    this.sentBytes += batch.counted;
    this.growing += batch.growth.bytes;
    this.held++;
    assert(this.held <= inFlightMax, "too many entries in flight");
    assert(control === null || this.held === 1, "a control entry must be proposed alone");
    assert(batch.clients.length === batch.writer.count, "each command must have a client or null");
    try {
      batch.renewConditions();
      if (control !== null)
        control.payload = control.build(batch.session, batch.seq, sealer.previous);
      else this.stamp(batch, Math.max(clock.nowMs(), machine.timeMs));
      const entry = sealer.seal(batch, log);
      batch.sentMs = clock.monotonicMs();
      this.tap?.sent(batch, entry, control === null ? this.lastMs : machine.timeMs);
      log.append(entry, this.appended, control === null && !batch.syncs);
      this.sent.push(batch);
    } catch (error) {
      this.recovering = true;
      this.unsealed = { batch, error: error as Error };
      this.failUnsealed();
    }
  }

  /** Writes a timestamp that is greater than the previous one, and not earlier than `nowMs`. */
  private stamp(batch: PendingBatch, nowMs: number): void {
    const { writer } = batch;
    const now = Math.max(nowMs, this.lastMs);
    this.lastLogical = now === this.lastMs ? this.lastLogical + 1 : 0;
    this.lastMs = now;
    if (this.lastLogical > logicalMax) {
      this.lastMs++;
      this.lastLogical = 0;
    }
    const { workBudget, memory } = this.deps.settings;
    writer.seal(this.lastMs, this.lastLogical, workBudget, memory.valueBytesMax);
    batch.timeMs = this.lastMs;
    if (writer.count === batch.removals) return;
    this.renewing.push(batch);
    this.pendingMs = this.renewing[0].timeMs;
  }

  /** Called when the commands of a batch have run, or will not run with its timestamp. */
  ran(batch: PendingBatch): void {
    const at = this.renewing.indexOf(batch);
    if (at < 0) return;
    this.renewing.splice(at, 1);
    this.pendingMs = this.renewing.length === 0 ? Infinity : this.renewing[0].timeMs;
  }

  private failUnsealed(): void {
    if (this.unsealed === null || this.held > 1) return;
    const { batch, error } = this.unsealed;
    this.unsealed = null;
    this.completed(batch, error, 0);
  }

  /**
   * Returns the batch of an entry that the log delivers, if this process proposed it and does not
   * know its outcome yet. The caller applies it as after `committed`. An attacker can copy the
   * session and the sequence number, so only the digest identifies the entry.
   */
  take({ digest }: { readonly digest: Uint8Array }): PendingBatch | null {
    const batch = this.sent[0];
    if (batch === undefined || !equalBytes(batch.digest, digest)) return null;
    this.sent.shift();
    this.removeBytes(batch);
    return batch;
  }

  private removeBytes(batch: PendingBatch, index = 0): void {
    this.tap?.ended(batch, index);
    this.inFlight--;
    this.sentBytes -= batch.counted;
    this.bytes -= batch.counted;
    assert(this.inFlight >= 0 && this.sentBytes >= 0, "an append has completed twice");
    assert(this.inFlight > 0 || this.sentBytes === 0, "bytes are in flight without an entry");
    assert(this.bytes >= this.sentBytes, "more bytes are in flight than are pending");
  }

  private completed(batch: PendingBatch, error: Error | null, index: number): void {
    this.removeBytes(batch, index);
    if (error === null) {
      const { probe, clock } = this.deps;
      const sentMs = batch.sentMs;
      const count = batch.writer.count;
      if (probe.monitoring) probe.measured("aof-fsync-always", clock.monotonicMs() - sentMs);
      this.deps.applier.committed(batch, index);
      this.batches++;
      this.durations.add(clock.monotonicMs() - sentMs, count);
      return;
    }
    this.recovering = true;
    this.deps.applier.failed(batch, error);
    this.release(batch);
  }

  /**
   * Keeps a no-op batch in order to propose it again under a new sequence number. A plaintext batch
   * is a no-op if it lands after the log cutover, and the later batches then follow a gap in the
   * sequence. None of them has been applied or answered. The caller must call `release` afterwards.
   * @returns false if the batch must be answered with an error instead.
   */
  retry(batch: PendingBatch, admission: Admission): boolean {
    const behind = admission === "gap" && this.toRetry.length > 0;
    if (admission !== "clear-after-cutover" && !behind) return false;
    if (batch.control !== null || ++batch.returns > returnsMax) return false;
    this.recovering = true;
    this.bytes += batch.counted;
    this.toRetry.push(batch);
    return true;
  }

  /** Called when the batch was applied or answered, or will be proposed again. */
  release(batch: PendingBatch): void {
    this.ran(batch);
    this.held--;
    assert(this.held >= this.inFlight, "a batch was released twice, or while it was in flight");
    this.growing -= batch.growth.bytes;
    this.deps.commitDelay?.answered(batch.clients.length, batch.counted, this.writes, batch.sentMs);
    if (batch.control !== null) this.exclusive = false;
    if (this.toRetry.at(-1) !== batch) this.recycle(batch);
    this.failUnsealed();
    if (this.recovering && this.held === 0) {
      this.recovering = false;
      this.restart();
      this.queue.unshift(...this.toRetry.splice(0));
    }
    this.pump();
  }

  /** Fails all later batches with this error. Call with null to stop. */
  refuse(error: Error | null): void {
    this.refusing = error;
    this.pump();
  }

  /** Holds everything except control entries while the node registers as the leader. */
  hold(on: boolean): void {
    this.holding = on;
    this.pump();
  }

  /** Moves the first control entry ahead of the waiting batches. */
  private preferControl(): void {
    const at = this.queue.findIndex(({ control }) => control !== null);
    if (at > 0) this.queue.unshift(...this.queue.splice(at, 1));
  }

  /**
   * After leadership is lost, `take` finds the batches that are in the log, and `giveUp` fails the
   * others.
   */
  get hasOpenOutcomes(): boolean {
    return this.sent.length > 0;
  }

  /**
   * Fails the batches whose outcome is unknown. Call only once they can no longer reach the log.
   */
  giveUp(error: Error): void {
    for (const batch of this.sent.splice(0)) {
      this.removeBytes(batch);
      this.recovering = true;
      this.deps.applier.failed(batch, error);
      this.release(batch);
    }
  }

  /** Monotonic time of the oldest append with an unknown outcome; Infinity if there is none. */
  get oldestMs(): number {
    return this.sent[0]?.sentMs ?? Infinity;
  }

  /**
   * Closes the connections that are waiting for a write, which may still be executed.
   * @param refusal - If given, writes that were not appended yet are dropped and get this error.
   */
  abandon(refusal?: Error): void {
    const unsent = refusal === undefined ? [] : this.takeUnsent();
    for (const { clients } of [...this.sent, ...this.queue, this.open])
      for (const client of clients) if (client?.closed === false) client.abandon?.();
    if (refusal !== undefined) this.fail(unsent, refusal);
  }

  /**
   * Keep the node's own writes in the queue, because the end of a wait must precede later pushes.
   */
  private takeUnsent(): PendingBatch[] {
    // An error must not overtake the reply to an earlier write of its client.
    if (this.held !== this.sent.length || this.toRetry.length > 0) return [];
    this.close();
    const unsent: PendingBatch[] = [];
    for (const batch of this.queue.splice(0)) {
      const isOwn = batch.clients.some((client) => client !== null && client.abandon === undefined);
      if (isOwn || batch.control !== null) this.queue.push(batch);
      else unsent.push(batch);
    }
    return unsent;
  }

  private failAll(error: Error): void {
    this.close();
    this.fail(this.queue.splice(0), error);
    if (this.quiet) this.idle();
  }

  private fail(unsent: readonly PendingBatch[], error: Error): void {
    for (const batch of unsent) {
      this.bytes -= batch.counted;
      this.deps.applier.failed(batch, error);
      this.recycle(batch);
    }
  }

  private recycle(batch: PendingBatch): void {
    this.writes -= batch.clients.length;
    if (batch.swaps) this.swapping--;
    if (batch.expires) this.expiring--;
    if (batch.keeps) this.keeping--;
    assert(this.writes >= 0, "a batch was recycled twice");
    assert(Math.min(this.swapping, this.expiring, this.keeping) >= 0, "a mark was not counted");
    this.pool.give(batch);
  }

  private idle(): void {
    for (const wake of this.idleWaiters.splice(0)) wake();
  }

  /** Resolves once no batch is open or pending, and all effects are durable. */
  drained(): Promise<void> {
    if (this.quiet) return Promise.resolve();
    return new Promise((resolve) => this.idleWaiters.push(resolve));
  }
}
