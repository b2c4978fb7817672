/**
 * The parts that the tasks of a backup's writer share, and the means to wait and to upload.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Job } from "../../base/job.ts";
import { exponentialBackoff, type RetryPolicy, retry } from "../../base/retry.ts";
import type { Signal } from "../../base/signal.ts";
import { abortable } from "../../base/timeout.ts";
import type { ObjectStore } from "../../platform/objects/objects.ts";
import type { Replica } from "../../replica/replica.ts";
import type { Capture } from "./capture.ts";
import { wallTimeOf } from "./wall-time.ts";
import type { Reader } from "./writer-epochs.ts";

/** After this long without success the writer reads the head again, because pruning frees names. */
export const silentMsMax = 90_000;
const uploadBackoff = exponentialBackoff(50, 1000);
const diskFullRetryMs = 50;

/** See `jobs.ts`. `lag` only fails while the backup lags, and does no work. */
export type BackupJobs = Readonly<Record<"entries" | "base" | "lag" | "maintenance", Job>>;

/** The error of the first of these jobs that has been failing for `ms`; null if there is none. */
export function firstError(jobs: readonly Job[], ms = 0): Error | null {
  return jobs.map((job) => job.errorOlderThan(ms)).find((error) => error !== null) ?? null;
}

/** The parts that exist as long as the replica serves. */
export interface BackupContext {
  readonly replica: Replica;
  readonly objects: ObjectStore;
  readonly group: number;
  readonly capture: Capture;
  readonly jobs: BackupJobs;
  /** Notified a few times per second, and when there is urgent work. */
  readonly wake: Signal;
  readonly counts: { uploadedBytes: number; gaps: number; rowWrites: number };
  readonly destination: {
    /** True once it has shown that it creates each name only once. */
    isChecked: boolean;
    /** True for a directory on the volume of the data. */
    sharesVolume: boolean;
    /** When the node last left a timeline for a new one, on the monotonic clock. */
    leftMs: number;
    /** Counts how often the node has begun or resumed a timeline. */
    timelines: number;
    /** True once a single node stops. In a cluster, another node may go on. */
    isFinal: boolean;
  };
  /** True while the destination shares the data's volume, and that runs short. */
  readonly mustSpareVolume: () => boolean;
}

/** One piece of work, which ends at its next step after `abort`. */
export class Task {
  readonly context: BackupContext;
  readonly signal: AbortSignal;
  private readonly ending = new AbortController();

  constructor(context: BackupContext, parent?: Task) {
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

  /** The time that an entry would get now. A clock that the node does not trust is not used. */
  get timeMs(): number {
    const { replica } = this.context;
    const { guard, machine } = replica;
    return wallTimeOf(replica, Math.max(machine.timeMs, guard.sound ? guard.nowMs() : 0));
  }

  /** @throws the reason of `abort`, as all waits do. */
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

  /** Waits for work that cannot be ended, such as an append to the log. */
  awaiting<T>(work: Promise<T>): Promise<T> {
    return abortable(work, this.signal);
  }

  /**
   * Creates an object. Without an answer it sends the same bytes again.
   * @param job - The job that reports the failed attempts.
   * @throws BACKUP_CONFLICT if the name has other bytes; DESTINATION_* after a long time.
   */
  async upload(job: Job, name: string, bytes: Buffer): Promise<void> {
    const { replica, counts } = this.context;
    await this.untilLogged();
    const policy: RetryPolicy = {
      backoff: uploadBackoff,
      deadlineMs: silentMsMax,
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

  /** A backup that has entries which a crash removes from the log would refuse the next start. */
  private async untilLogged(): Promise<void> {
    const { log } = this.context.replica;
    const retryIf = (error: Error): boolean => isStrongroomError(error, "LOG_DISK_FULL");
    await retry({ scheduler: this }, { backoff: diskFullRetryMs, retryIf }, async () => {
      if (log.isDurable === false) await this.awaiting(log.untilDurable?.() ?? Promise.resolve());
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
