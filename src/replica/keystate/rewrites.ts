/**
 * Re-encrypts all data under an old key. An operator starts, pauses, throttles and cancels a
 * rewrite while the node is serving. A request is durable before it takes effect, and the rewrite
 * continues after a restart. For a log key, a flush and a truncation of the log suffice. See
 * docs/design/keys.md#re-encryption.
 * @module
 */
import type { Alarm } from "../../base/alarm.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports.ts";
import type { ControlState } from "../../control/state.ts";
import type { RewriteInfo } from "../api/key-api.ts";
import { type LocalRow, type RewriteRow, type RewriteState, rewriteRow } from "./local-records.ts";
import { type ClearingDeps, purgeLog } from "./purge.ts";
import type { PendingRequest } from "./request-log.ts";

const bytesPerSecondMax = 2 ** 40;
/** The time window over which the speed is averaged. */
const windowMs = 5000;
/** A shutdown can cause a single failure. One that lasts is reported every five minutes. */
const failedTicks = { reported: 10, repeated: 3000 } as const;

interface RewritesDeps extends ClearingDeps {
  readonly state: ControlState;
  readonly clock: Clock;
  readonly alarm: Alarm;
}

interface Sample {
  readonly ms: number;
  readonly bytes: number;
}

/** The state of a key without remaining data. */
export const nothingLeft = (keyId: number): RewriteInfo => ({
  keyId,
  state: "done",
  bytesTotal: 0,
  bytesDone: 0,
  recordsDone: 0,
  bytesPerSecond: 0,
  currentBytesPerSecond: 0,
  etaMs: 0,
});

export class RewriteJobs {
  private readonly deps: RewritesDeps;
  private readonly rows = new Map<number, RewriteRow>();
  private finishing = false;
  private failures = 0;
  private readonly samples = new Map<number, Sample[]>();
  private readonly changed = new Set<number>();
  private serving = false;

  constructor(deps: RewritesDeps) {
    this.deps = deps;
  }

  /** Loads the rewrites that were stored before the node started. */
  restore(rows: readonly RewriteRow[]): void {
    for (const row of rows) this.rows.set(row.keyId, row);
  }

  /** Resumes the rewrites once the node is serving, and deletes files that a crash left behind. */
  resume(): void {
    this.serving = true;
    // If this fails, the first flush retries it and reports the error.
    this.deps.store.settle().catch(() => {});
    for (const row of this.rows.values()) this.give(row);
  }

  /** Rows that changed since the last call. The caller adds them to the next run. */
  takeChanged(): LocalRow[] {
    const rows = [...this.changed].map((id) => rewriteRow(id, this.rows.get(id) ?? null));
    this.changed.clear();
    return rows;
  }

  /** Ordered from the oldest request to the newest. */
  all(): RewriteInfo[] {
    const rows = [...this.rows.values()].filter(({ keyId }) => !this.retired(keyId));
    return rows.map((row) => this.infoOf(row));
  }

  /** A retired key has no data left, so its rewrite is considered complete. */
  info(keyId: number): RewriteInfo | null {
    if (this.retired(keyId)) return nothingLeft(keyId);
    const row = this.rows.get(keyId);
    return row === undefined ? null : this.infoOf(row);
  }

  private retired(keyId: number): boolean {
    return this.deps.state.keys.get(keyId)?.state === "retired";
  }

  /**
   * @param bytesPerSecond - 0 disables throttling.
   * @throws CONTROL_KEY_UNKNOWN, CONTROL_KEY_ACTIVE, CONTROL_KEY_PURPOSE, REWRITE_BEFORE_CUTOVER,
   *   REWRITE_RATE, and flush errors.
   */
  async start(keyId: number, bytesPerSecond: number, note: PendingRequest): Promise<RewriteInfo> {
    requireRate(bytesPerSecond);
    const purpose = this.purposeOf(keyId);
    if (this.retired(keyId)) return nothingLeft(keyId);
    const known = this.rows.get(keyId);
    if (known?.state === "running") return this.throttle(keyId, bytesPerSecond, note);
    if (purpose === "log") return this.startLog(keyId, bytesPerSecond, note);
    // Close the current segment, which may be under the key. From then on the remaining amount only
    // shrinks.
    await this.deps.store.rotate();
    const { bytesLeft, recordsLeft } = this.deps.store.compactor.rewriteProgress(keyId);
    const row: RewriteRow = {
      keyId,
      state: bytesLeft === 0 ? "done" : "running",
      bytesTotal: bytesLeft,
      recordsTotal: recordsLeft,
      bytesPerSecond,
    };
    return this.put(row, note);
  }

  pause(keyId: number, note: PendingRequest): Promise<RewriteInfo> {
    return this.change(keyId, { state: "paused" }, ["running", "paused"], note);
  }

  resumeOne(keyId: number, note: PendingRequest): Promise<RewriteInfo> {
    return this.change(keyId, { state: "running" }, ["running", "paused"], note);
  }

  throttle(keyId: number, bytesPerSecond: number, note: PendingRequest): Promise<RewriteInfo> {
    requireRate(bytesPerSecond);
    return this.change(keyId, { bytesPerSecond }, ["running", "paused"], note);
  }

  /**
   * Stops all re-encryption of the key's data, even by ordinary compaction, until it is started
   * again.
   */
  cancel(keyId: number, note: PendingRequest): Promise<RewriteInfo> {
    const from = ["running", "paused", "cancelled"] as const;
    return this.change(keyId, { state: "cancelled" }, from, note);
  }

  /** Updates the progress. Called a few times per second. */
  tick(): void {
    const { store, clock } = this.deps;
    for (const row of this.rows.values()) {
      if (this.retired(row.keyId)) this.forget(row.keyId);
      else if (row.state === "running") this.watch(row, clock.monotonicMs());
    }
    for (const { state: of } of this.rows.values()) if (of === "running") store.compactor.wake();
  }

  private forget(keyId: number): void {
    this.rows.delete(keyId);
    this.samples.delete(keyId);
    this.changed.add(keyId);
    this.deps.store.compactor.withdraw(keyId);
  }

  private watch(row: RewriteRow, ms: number): void {
    const left = this.deps.store.compactor.rewriteProgress(row.keyId);
    const samples = this.samples.getOrInsert(row.keyId, []);
    samples.push({ ms, bytes: row.bytesTotal - left.bytesLeft });
    while (samples.length > 2 && ms - samples[0].ms > windowMs) samples.shift();
    if (left.segmentsLeft === 0) void this.finish(row);
    else if (left.segmentsLeft === left.corrupted) {
      this.deps.alarm(
        "rewrite-damaged",
        `key ${row.keyId}: ${left.corrupted} corrupted segments left`,
      );
      this.end(row, "paused");
    }
  }

  /**
   * Ends the rewrite once no file is left under the key. A file that could not be deleted is
   * deleted with the next manifest.
   */
  private async finish(row: RewriteRow): Promise<void> {
    if (this.finishing) return;
    this.finishing = true;
    const { store } = this.deps;
    try {
      await store.removed();
      const files = await store.files();
      // The rewrite may have been paused or cancelled in the meantime.
      if (row.state !== "running" || this.rows.get(row.keyId) !== row) return;
      if (files.every(({ keyId }) => keyId !== row.keyId)) this.end(row, "done");
      else await store.rotate();
      this.failures = 0;
    } catch (error) {
      if (++this.failures % failedTicks.repeated === failedTicks.reported)
        this.deps.alarm("rewrite-failed", error as Error);
    } finally {
      // After a failure, the next tick retries.
      this.finishing = false;
    }
  }

  private end(row: RewriteRow, state: RewriteState): void {
    row.state = state;
    this.changed.add(row.keyId);
    this.samples.delete(row.keyId);
    this.give(row);
  }

  /**
   * Checks that the key can be rewritten.
   * @returns its purpose.
   */
  private purposeOf(keyId: number): "storage" | "log" {
    const { state } = this.deps;
    if (keyId === 0) {
      if (state.storageCutover === 0) throw new StrongroomError("REWRITE_BEFORE_CUTOVER");
      return "storage";
    }
    const key = state.keys.get(keyId);
    if (key === undefined) throw new StrongroomError("CONTROL_KEY_UNKNOWN", `key ${keyId}`);
    if (key.purpose === "index" || key.purpose === "peer")
      throw new StrongroomError("CONTROL_KEY_PURPOSE", `key ${keyId} is the ${key.purpose} key`);
    if (key.state === "active") throw new StrongroomError("CONTROL_KEY_ACTIVE", `key ${keyId}`);
    return key.purpose;
  }

  private async startLog(
    keyId: number,
    bytesPerSecond: number,
    note: PendingRequest,
  ): Promise<RewriteInfo> {
    const { log } = this.deps;
    const before = log.usage().find((usage) => usage.keyId === keyId);
    await purgeLog(this.deps);
    const done: RewriteRow = {
      keyId,
      state: "done",
      bytesTotal: before?.bytes ?? 0,
      recordsTotal: before?.entries ?? 0,
      bytesPerSecond,
    };
    return this.put(done, note);
  }

  private change(
    keyId: number,
    change: Partial<RewriteRow>,
    from: readonly RewriteState[],
    note: PendingRequest,
  ): Promise<RewriteInfo> {
    const row = this.rows.get(keyId);
    if (row === undefined || !from.includes(row.state))
      throw new StrongroomError("REWRITE_NOT_FOUND", `key ${keyId}`);
    return this.put({ ...row, ...change }, note);
  }

  /** Makes the row and its request durable in one commit, and then applies the row. */
  private async put(row: RewriteRow, note: PendingRequest): Promise<RewriteInfo> {
    const before = this.rows.get(row.keyId);
    this.rows.delete(row.keyId);
    this.rows.set(row.keyId, row);
    this.changed.add(row.keyId);
    note.add();
    try {
      await this.deps.flush();
    } catch (error) {
      note.drop();
      if (before === undefined) this.rows.delete(row.keyId);
      else this.rows.set(row.keyId, before);
      this.changed.add(row.keyId);
      throw error;
    }
    this.samples.delete(row.keyId);
    this.give(row);
    return this.infoOf(row);
  }

  /** Passes the rewrite to the compactor, or withdraws it if it is done. */
  private give(row: RewriteRow): void {
    const { compactor } = this.deps.store;
    if (!this.serving) return;
    if (this.deps.state.keys.get(row.keyId)?.purpose === "log") return;
    if (row.state === "done") {
      compactor.withdraw(row.keyId);
      return;
    }
    const { keyId, bytesPerSecond } = row;
    compactor.order({
      keyId,
      bytesPerSecond: bytesPerSecond === 0 ? Number.POSITIVE_INFINITY : bytesPerSecond,
      paused: row.state !== "running",
    });
  }

  private infoOf(row: RewriteRow): RewriteInfo {
    const { keyId, state, bytesTotal, recordsTotal, bytesPerSecond } = row;
    const log = this.deps.state.keys.get(keyId)?.purpose === "log";
    const left = log
      ? { bytesLeft: 0, recordsLeft: 0 }
      : this.deps.store.compactor.rewriteProgress(keyId);
    const bytesLeft = Math.min(left.bytesLeft, bytesTotal);
    const current = state === "running" ? this.speed(keyId) : 0;
    const expected = current > 0 ? current : bytesPerSecond;
    let etaMs = -1;
    if (bytesLeft === 0) etaMs = 0;
    else if (state === "running" && expected > 0) etaMs = Math.ceil((bytesLeft * 1000) / expected);
    return {
      keyId,
      state,
      bytesTotal,
      bytesDone: bytesTotal - bytesLeft,
      recordsDone: Math.max(0, recordsTotal - left.recordsLeft),
      bytesPerSecond,
      currentBytesPerSecond: current,
      etaMs,
    };
  }

  private speed(keyId: number): number {
    const samples = this.samples.get(keyId) ?? [];
    const first = samples[0];
    const last = samples.at(-1);
    if (first === undefined || last === undefined || last.ms <= first.ms) return 0;
    return Math.max(0, Math.round(((last.bytes - first.bytes) * 1000) / (last.ms - first.ms)));
  }
}

function requireRate(bytesPerSecond: number): void {
  const known = Number.isSafeInteger(bytesPerSecond) && bytesPerSecond >= 0;
  if (!known || bytesPerSecond > bytesPerSecondMax)
    throw new StrongroomError("REWRITE_RATE", `${bytesPerSecond} bytes per second`);
}
