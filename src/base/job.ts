/**
 * Runs background jobs: it decides when a job starts, when it is aborted, how long it backs off
 * after a failure, and when that failure raises an alarm. Jobs have no timers. The node calls
 * `JobRunner.tick` a few times per second, and all times come from the injected clock.
 *
 * Hazard: work that outlives the state in which it started, such as a leadership, may act on stale
 * assumptions. Each run therefore gets the abort signal of that state, and a new run never starts
 * before the previous one has returned.
 * @module
 */
import type { Alarm } from "./alarm.ts";
import { assert } from "./assert.ts";
import { isStrongroomError } from "./errors.ts";
import type { Clock } from "./ports.ts";
import { type Backoff, exponentialBackoff } from "./retry.ts";

const defaultBackoff = exponentialBackoff(1000, 60_000);
const repeatAlarmMsDefault = 600_000;

export interface JobOptions {
  /** Milliseconds from the end of a successful run to the next run. Default: the next tick. */
  readonly everyMs?: number;
  /** Checked at each tick, so it must be cheap. False skips the run and clears any failure. */
  readonly isDue?: () => boolean;
  /** The delay after a failed run; a number is constant. Default: 1 s, doubling up to 1 min. */
  readonly backoff?: Backoff | number;
  /** A failure is reported only after it has persisted for this long. Default: 0. */
  readonly graceMs?: number;
  /**
   * The alarm event for a failure. Jobs that share an event raise it once, for the first of them
   * that fails. Without an event, a StrongroomError only appears in the status, and any other error
   * is treated as a bug and becomes an unhandled rejection.
   */
  readonly alarm?: string;
  /** The alarm is repeated at this interval while the failure persists. Default: 10 min. */
  readonly repeatAlarmMs?: number;
}

/**
 * Returns the signal of the state in which a job runs, which is aborted when that state ends.
 * Returns null while the job must not start.
 */
export type JobScope = () => AbortSignal | null;

/** One run of a job. It should return or throw soon after `signal` is aborted. */
export type JobRun = (signal: AbortSignal, job: Job) => Promise<unknown>;

/** The current failure of a job. Times are on the monotonic clock. */
interface Failure {
  readonly error: Error;
  /** The first of the consecutive failures. */
  readonly sinceMs: number;
  /** The last time at which the job was known to fail. A retry in flight may still succeed. */
  confirmedMs: number;
}

export class Job {
  readonly name: string;
  readonly options: JobOptions;
  private readonly clock: Pick<Clock, "monotonicMs">;
  private readonly scope: JobScope;
  private readonly run: JobRun;
  /** The signal of the latest run. */
  private signal: AbortSignal | null = null;
  private running: Promise<void> | null = null;
  private failure: Failure | null = null;
  private failedRuns = 0;
  private failureTotal = 0;
  private nextRunMs = Number.NEGATIVE_INFINITY;

  /** Use `JobRunner.add`. */
  constructor(
    clock: Job["clock"],
    name: string,
    scope: JobScope,
    options: JobOptions,
    run: JobRun,
  ) {
    this.clock = clock;
    this.name = name;
    this.scope = scope;
    this.options = options;
    this.run = run;
  }

  /** The number of failures since the job was added. */
  get failures(): number {
    return this.failureTotal;
  }

  /** The last error, once the job has been failing for `graceMs`; otherwise null. */
  get error(): Error | null {
    const failure = this.currentFailure;
    if (failure === null) return null;
    const isReported = failure.confirmedMs - failure.sinceMs >= (this.options.graceMs ?? 0);
    return isReported ? failure.error : null;
  }

  /** The last error, if the job has not succeeded for `ms` since it first failed. */
  errorOlderThan(ms: number): Error | null {
    const failure = this.currentFailure;
    if (failure === null) return null;
    return this.clock.monotonicMs() - failure.sinceMs >= ms ? failure.error : null;
  }

  /** A failure ends with the state in which it occurred. */
  private get currentFailure(): Failure | null {
    return this.signal?.aborted === true ? null : this.failure;
  }

  /** Resolves when the current run, if there is one, has returned. */
  async idle(): Promise<void> {
    await this.running;
  }

  /** Starts a run if one is due. */
  tick(): void {
    if (this.running !== null) return;
    if (this.signal?.aborted === true) this.reset();
    const signal = this.scope();
    if (signal === null || signal.aborted) return;
    if (this.options.isDue?.() === false) {
      if (this.failure !== null) this.reset();
      return;
    }
    const nowMs = this.clock.monotonicMs();
    if (nowMs >= this.nextRunMs) this.start(signal);
    else if (this.failure !== null) this.failure.confirmedMs = nowMs;
  }

  /** Like `tick`, but skips what is left of the interval or the backoff. */
  runNow(): void {
    this.nextRunMs = Number.NEGATIVE_INFINITY;
    this.tick();
  }

  /** Records a failure that the run handles itself, for example by retrying one request. */
  noteFailure(error: Error): void {
    const nowMs = this.clock.monotonicMs();
    this.failure = { error, sinceMs: this.failure?.sinceMs ?? nowMs, confirmedMs: nowMs };
    this.failureTotal++;
  }

  /** Clears the failure. The backoff keeps growing if the run fails later. */
  clearFailure(): void {
    this.failure = null;
  }

  /** Clears the failure and resets the backoff. A long run calls it after each completed step. */
  readonly progressed = (): void => {
    this.failure = null;
    this.failedRuns = 0;
  };

  private reset(): void {
    this.progressed();
    this.signal = null;
    this.nextRunMs = Number.NEGATIVE_INFINITY;
  }

  private start(signal: AbortSignal): void {
    const { promise, resolve } = Promise.withResolvers<void>();
    // Set before the run starts, because the run itself may call `tick`.
    this.running = promise;
    this.signal = signal;
    void this.execute(signal).finally(() => {
      this.running = null;
      resolve();
    });
  }

  private async execute(signal: AbortSignal): Promise<void> {
    const { everyMs = 0, backoff = defaultBackoff, alarm } = this.options;
    try {
      await this.run(signal, this);
      this.progressed();
      this.nextRunMs = this.clock.monotonicMs() + everyMs;
    } catch (error) {
      if (signal.aborted && error === signal.reason) return;
      if (alarm === undefined && !isStrongroomError(error)) throw error;
      if (signal.aborted) return;
      this.noteFailure(error as Error);
      this.failedRuns++;
      const delayMs = typeof backoff === "number" ? backoff : backoff(this.failedRuns);
      this.nextRunMs = this.clock.monotonicMs() + delayMs;
    }
  }
}

/** A job that is failing, as the status shows it. */
export interface FailingJob {
  readonly name: string;
  readonly problem: string;
}

/** Describes a job's error for the status. The message of a bug may quote user data. */
export function problemText(error: Error): string {
  return isStrongroomError(error) ? error.explain() : "unexpected error; see the node's log";
}

export class JobRunner {
  private readonly clock: Pick<Clock, "monotonicMs">;
  private readonly alarm: Alarm;
  private readonly jobs = new Map<string, Job>();
  /** For each alarm event whose cause persists: the error code and time of the last alarm. */
  private readonly raised = new Map<string, { readonly code: string; readonly atMs: number }>();

  constructor(node: { readonly clock: Pick<Clock, "monotonicMs">; readonly alarm: Alarm }) {
    this.clock = node.clock;
    this.alarm = node.alarm;
  }

  /** Adds a job, which first runs at the next tick. The name must be unique. */
  add(name: string, scope: JobScope, options: JobOptions, run: JobRun): Job {
    assert(!this.jobs.has(name), "two jobs have the same name");
    const job = new Job(this.clock, name, scope, options, run);
    this.jobs.set(name, job);
    return job;
  }

  /** The `error` of the job with this name; null if there is no such job. */
  errorOf(name: string): Error | null {
    return this.jobs.get(name)?.error ?? null;
  }

  get failing(): FailingJob[] {
    return [...this.jobs.values()].flatMap(({ name, error }) =>
      error === null ? [] : [{ name, problem: problemText(error) }],
    );
  }

  /** Starts the jobs that are due, and raises alarms. Call it a few times per second. */
  tick(): void {
    const reported = new Set<string>();
    for (const job of this.jobs.values()) {
      job.tick();
      const { error } = job;
      const { alarm, repeatAlarmMs = repeatAlarmMsDefault } = job.options;
      if (error === null || alarm === undefined || reported.has(alarm)) continue;
      reported.add(alarm);
      this.raise(alarm, error, repeatAlarmMs);
    }
    for (const event of this.raised.keys()) if (!reported.has(event)) this.raised.delete(event);
  }

  private raise(event: string, error: Error, repeatAlarmMs: number): void {
    const code = isStrongroomError(error) ? error.code : error.name;
    const nowMs = this.clock.monotonicMs();
    const last = this.raised.get(event);
    if (last?.code === code && nowMs - last.atMs < repeatAlarmMs) return;
    this.raised.set(event, { code, atMs: nowMs });
    this.alarm(event, error, isStrongroomError(error) ? error.explain() : undefined);
  }
}
