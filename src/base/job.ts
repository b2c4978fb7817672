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
import type { Alarm, AlarmEvent } from "./alarm.ts";
import { assert } from "./assert.ts";
import { isStrongroomError } from "./errors.ts";
import type { Clock } from "./ports.ts";
import { type Backoff, exponentialBackoff } from "./retry.ts";

const defaultBackoff = exponentialBackoff(1000, 60_000);
const stuckMs = 60_000;
const repeatAlarmMsDefault = 600_000;

export interface JobOptions {
  /**
   * Milliseconds from the end of a successful run to the next run. By default, the job runs on
   * every tick.
   */
  readonly everyMs?: number;
  /**
   * Checked at each tick, so it must be cheap. Returning false skips the run and clears any
   * failure.
   */
  readonly isDue?: () => boolean;
  /**
   * The delay after a failed run. A number means a constant delay. The default starts at 1 s and
   * doubles up to 1 min.
   */
  readonly backoff?: Backoff | number;
  /** A failure is reported only after it has persisted for this long. Default: 0. */
  readonly graceMs?: number;
  /**
   * The alarm event for a failure. Jobs that share an event raise it once, for the first of them
   * that fails. Without an event, an expected failure only appears in the status, and a bug goes to
   * `JobDeps.crashed`.
   */
  readonly alarm?: AlarmEvent;
  /** If the job keeps failing, the alarm is repeated after this long. Default: 10 min. */
  readonly repeatAlarmMs?: number;
}

/**
 * Returns the signal of the state in which a job runs, which is aborted when that state ends.
 * Returns null while the job must not start.
 */
export type JobScope = () => AbortSignal | null;

/** One run of a job. It should return or throw soon after `signal` is aborted. */
export type JobRun = (signal: AbortSignal, job: Job) => Promise<unknown>;

interface JobDeps {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly alarm: Alarm;
  /** Describes an expected failure. Returns null for a bug, whose message may quote user data. */
  readonly explain: (error: unknown) => string | null;
  /** Gets the bugs of jobs without an alarm. By default, they are unhandled rejections. */
  readonly crashed?: ((error: unknown) => void) | undefined;
}

/** The current failure of a job. Times are on the monotonic clock. */
interface Failure {
  readonly error: Error;
  /** The time of the first of the consecutive failures. */
  readonly sinceMs: number;
  readonly lastMs: number;
  /** The last time at which the job was known to fail. A retry in flight may still succeed. */
  confirmedMs: number;
}

export class Job {
  readonly name: string;
  readonly options: JobOptions;
  private readonly deps: JobDeps & { readonly failed: () => void };
  private readonly scope: JobScope;
  private readonly run: JobRun;
  /** The signal of the latest run. */
  private signal: AbortSignal | null = null;
  private running: Promise<void> | null = null;
  private failure: Failure | null = null;
  private failedRuns = 0;
  private failureTotal = 0;
  private nextRunMs = Number.NEGATIVE_INFINITY;

  /** Do not call directly. Use `JobRunner.add` instead. */
  constructor(deps: Job["deps"], name: string, scope: JobScope, options: JobOptions, run: JobRun) {
    this.deps = deps;
    this.name = name;
    this.scope = scope;
    this.options = options;
    this.run = run;
  }

  /** The number of failures since the job was added. */
  get failures(): number {
    return this.failureTotal;
  }

  /** The current failure, once it has persisted for `graceMs`, otherwise null. */
  get reported(): Readonly<Failure> | null {
    const failure = this.currentFailure;
    if (failure === null) return null;
    return failure.confirmedMs - failure.sinceMs >= (this.options.graceMs ?? 0) ? failure : null;
  }

  /** Describes the reported failure for the status. Empty if there is none. */
  get problem(): string {
    const { reported } = this;
    if (reported === null) return "";
    return this.deps.explain(reported.error) ?? "unexpected error; see the node's log";
  }

  /** The last error, if the job has not succeeded for `ms` since it first failed. */
  errorOlderThan(ms: number): Error | null {
    const failure = this.currentFailure;
    if (failure === null) return null;
    return this.deps.clock.monotonicMs() - failure.sinceMs >= ms ? failure.error : null;
  }

  /** A failure is cleared when the state in which it occurred ends. */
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
    const nowMs = this.deps.clock.monotonicMs();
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
    const nowMs = this.deps.clock.monotonicMs();
    const sinceMs = this.failure?.sinceMs ?? nowMs;
    this.failure = { error, sinceMs, lastMs: nowMs, confirmedMs: nowMs };
    this.failureTotal++;
    this.deps.failed();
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
    void this.execute(signal)
      .catch(this.deps.crashed)
      .finally(() => {
        this.running = null;
        resolve();
      });
  }

  private async execute(signal: AbortSignal): Promise<void> {
    const { everyMs = 0, backoff = defaultBackoff, alarm } = this.options;
    try {
      await this.run(signal, this);
      this.progressed();
      this.nextRunMs = this.deps.clock.monotonicMs() + everyMs;
    } catch (error) {
      if (signal.aborted && error === signal.reason) return;
      if (alarm === undefined && this.deps.explain(error) === null) throw error;
      if (signal.aborted) return;
      this.noteFailure(error as Error);
      this.failedRuns++;
      const delayMs = typeof backoff === "number" ? backoff : backoff(this.failedRuns);
      this.nextRunMs = this.deps.clock.monotonicMs() + delayMs;
    }
  }
}

/** A failing job, as reported in the status. */
export interface FailingJob {
  readonly name: string;
  readonly problem: string;
}

/** A failing job, as `health` and the metrics see it. */
export interface JobFailure extends FailingJob {
  readonly alarm: AlarmEvent | null;
  /** True if the job has not succeeded for a minute, so that a failover cannot be the cause. */
  readonly isStuck: boolean;
}

export class JobRunner {
  private readonly deps: JobDeps;
  private readonly jobs = new Map<string, Job>();
  /** For each alarm event whose cause persists, the failure that last raised it. */
  private readonly raised = new Map<string, Failure>();

  constructor(deps: JobDeps) {
    this.deps = deps;
  }

  /** Adds a job, which first runs at the next tick. The name must be unique. */
  add(name: string, scope: JobScope, options: JobOptions, run: JobRun): Job {
    assert(!this.jobs.has(name), "two jobs have the same name");
    const job = new Job(
      { ...this.deps, failed: () => this.raiseAlarms() },
      name,
      scope,
      options,
      run,
    );
    this.jobs.set(name, job);
    return job;
  }

  get names(): string[] {
    return [...this.jobs.keys()];
  }

  /** The `problem` of the job with this name. Empty if there is no such job. */
  problemOf(name: string): string {
    return this.jobs.get(name)?.problem ?? "";
  }

  get failing(): FailingJob[] {
    const jobs = [...this.jobs.values()];
    return jobs.flatMap(({ name, problem }) => (problem === "" ? [] : [{ name, problem }]));
  }

  get failures(): JobFailure[] {
    return this.failing.map(({ name, problem }) => {
      const job = this.jobs.get(name);
      const isStuck = job?.errorOlderThan(stuckMs) != null;
      return { name, problem, alarm: job?.options.alarm ?? null, isStuck };
    });
  }

  /** See `Job.runNow`. Does nothing if there is no such job. */
  runNow(name: string): void {
    this.jobs.get(name)?.runNow();
  }

  /** Starts the jobs that are due, and raises alarms. Must be called a few times per second. */
  tick(): void {
    for (const job of this.jobs.values()) job.tick();
    this.raiseAlarms();
  }

  private raiseAlarms(): void {
    const events = new Set<string>();
    for (const { reported, options } of this.jobs.values()) {
      const { alarm: event, repeatAlarmMs = repeatAlarmMsDefault } = options;
      if (reported === null || event === undefined || events.has(event)) continue;
      events.add(event);
      const last = this.raised.get(event);
      const isSame = last !== undefined && codeOf(last.error) === codeOf(reported.error);
      if (isSame && (last === reported || reported.lastMs - last.lastMs < repeatAlarmMs)) continue;
      this.raised.set(event, reported);
      this.deps.alarm(event, reported.error, this.deps.explain(reported.error) ?? undefined);
    }
    for (const event of this.raised.keys()) if (!events.has(event)) this.raised.delete(event);
  }
}

const codeOf = (error: Error): string => (isStrongroomError(error) ? error.code : error.name);
