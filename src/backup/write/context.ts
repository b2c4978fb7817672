/**
 * The state that all parts of the backup writer share, and the cancellation scope in which they
 * wait and upload.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Job } from "../../base/job.ts";
import { exponentialBackoff, type RetryPolicy, retry } from "../../base/retry.ts";
import type { Signal } from "../../base/signal.ts";
import { abortable } from "../../base/timeout.ts";
import type { ObjectStore } from "../../platform/objects/objects.ts";
import type { BackupReplica } from "../backup-replica.ts";
import type { Capture } from "./capture.ts";
import { wallTimeOf } from "./wall-time.ts";
import type { Reader } from "./writer-epochs.ts";

/** After this long without success, the writer rereads the head, because pruning frees up names. */
export const uploadDeadlineMs = 90_000;
const uploadBackoff = exponentialBackoff(50, 1000);
const diskFullRetryMs = 50;

/** See `jobs.ts`. `lag` only fails while the backup lags, and does no work. */
export type BackupJobs = Readonly<Record<"entries" | "base" | "lag" | "keks" | "maintenance", Job>>;

/** The error of the first of these jobs that has been failing for `ms`; null if there is none. */
export function firstError(jobs: readonly Job[], ms = 0): Error | null {
  return jobs.map((job) => job.errorOlderThan(ms)).find((error) => error !== null) ?? null;
}

/** The parts that exist for as long as the replica is serving. */
export interface BackupContext {
  readonly replica: BackupReplica;
  readonly objects: ObjectStore;
  readonly group: number;
  readonly capture: Capture;
  readonly jobs: BackupJobs;
  /** Notified a few times per second, and when there is urgent work. */
  readonly wake: Signal;
  readonly counts: { uploadedBytes: number; gaps: number; rowWrites: number };
  readonly destination: {
    /** True once the destination has proved that it creates each name only once. */
    isChecked: boolean;
    /** True if the destination is a directory on the data volume. */
    sharesVolume: boolean;
    /** The monotonic time at which the node last abandoned a timeline for a new one. */
    leftMs: number;
    /** The monotonic time at which the node last appended a record. */
    appendedMs: number;
    /** The number of times that the node has started or resumed a timeline. */
    timelines: number;
    /** True once a single node is shutting down. In a cluster, another node may continue. */
    isFinal: boolean;
  };
  /** True while the destination shares the data volume and that volume is low on space. */
  readonly mustSpareVolume: () => boolean;
}

/** A cancellation scope. Aborting it also aborts its children, and makes all their waits throw. */
export class Scope {
  readonly context: BackupContext;
  readonly signal: AbortSignal;
  private readonly ending = new AbortController();

  constructor(context: BackupContext, parent?: Scope) {
    const { signal } = this.ending;
    this.context = context;
    this.signal = parent === undefined ? signal : AbortSignal.any([signal, parent.signal]);
  }

  abort(reason: Error): void {
    this.ending.abort(reason);
    this.context.wake.notify();
  }

  get reader(): Reader {
    const { objects, replica } = this.context;
    const { primitives, kekSet } = replica.node;
    return { objects, primitives, keks: kekSet.keks, signal: this.signal };
  }

  get monotonicMs(): number {
    return this.context.replica.node.clock.monotonicMs();
  }

  /**
   * The time that a new entry would get now. The system clock is ignored unless the node trusts it.
   */
  get timeMs(): number {
    const { replica } = this.context;
    const { clockGuard, machine } = replica;
    return wallTimeOf(replica, Math.max(machine.timeMs, clockGuard.sound ? clockGuard.nowMs() : 0));
  }

  /** @throws the abort reason, as do all waits. */
  async until(isDone: () => boolean): Promise<void> {
    for (this.signal.throwIfAborted(); !isDone(); this.signal.throwIfAborted())
      await this.context.wake.wait(Number.POSITIVE_INFINITY);
  }

  /** Like `Scheduler.delay`, but with the resolution of the node's tick. */
  delay(ms: number): Promise<void> {
    const endMs = this.monotonicMs + ms;
    return this.until(() => this.monotonicMs >= endMs);
  }

  /** Lets the node serve its clients. */
  async yieldNow(): Promise<void> {
    await this.context.replica.node.scheduler.yieldNow();
    this.signal.throwIfAborted();
  }

  /** Waits for work that cannot be cancelled, such as an append to the log. */
  abortable<T>(work: Promise<T>): Promise<T> {
    return abortable(work, this.signal);
  }

  /**
   * Creates an object. If there is no response, it sends the same bytes again.
   * @param job - The job that reports the failed attempts.
   * @throws BACKUP_CONFLICT if the name exists with different content; DESTINATION_* after the
   *   retry deadline.
   */
  async upload(job: Job, name: string, bytes: Buffer): Promise<void> {
    const { replica, counts } = this.context;
    await this.untilLogged();
    const policy: RetryPolicy = {
      backoff: uploadBackoff,
      deadlineMs: uploadDeadlineMs,
      signal: this.signal,
      retryIf: (error) => isStrongroomError(error) && error.code.startsWith("DESTINATION_"),
      onRetry: (error) => job.noteFailure(error),
    };
    const ports = { clock: replica.node.clock, scheduler: this };
    if (!(await retry(ports, policy, () => this.create(name, bytes))))
      throw new StrongroomError("BACKUP_CONFLICT", name);
    counts.uploadedBytes += bytes.length;
    job.clearFailure();
  }

  /**
   * If the backup had entries that a crash then removed from the log, the next start would be
   * refused.
   */
  private async untilLogged(): Promise<void> {
    const { log } = this.context.replica;
    const retryIf = (error: Error): boolean => isStrongroomError(error, "LOG_DISK_FULL");
    await retry({ scheduler: this }, { backoff: diskFullRetryMs, retryIf }, async () => {
      if (log.isDurable === false) await this.abortable(log.untilDurable?.() ?? Promise.resolve());
    });
  }

  private async create(name: string, bytes: Buffer): Promise<boolean> {
    const { objects, mustSpareVolume } = this.context;
    const { signal } = this;
    if (mustSpareVolume())
      throw new StrongroomError("DESTINATION_FULL", "it shares a volume with the data directory");
    if ((await objects.create(name, bytes, { signal })) === "created") return true;
    return (await objects.get(name, { signal }))?.equals(bytes) === true;
  }
}
