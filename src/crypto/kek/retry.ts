/**
 * Calls a KMS with time limits for each attempt and for the whole call. Temporary failures are
 * retried with exponential backoff and full jitter, so that many nodes that fail together do not
 * overload the service when it comes back.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Clock, Random, Scheduler } from "../../base/ports.ts";
import { exponentialBackoff, type Failures, isRetryable, retry } from "../../base/retry.ts";
import { withTimeout } from "../../base/timeout.ts";

export interface RetryLimits {
  /** Maximum duration of one attempt, including the response. */
  readonly attemptMsMax: number;
  /** Maximum duration of a call, including all attempts and delays. */
  readonly callMsMax: number;
  readonly attemptsMax: number;
  /** Upper bound of the first random delay. It doubles with each retry. */
  readonly pauseMsMin: number;
  readonly pauseMsMax: number;
  /** How long new calls are held back after a call has received no response. */
  readonly restMs: number;
}

export const retryLimits: RetryLimits = {
  attemptMsMax: 5000,
  callMsMax: 15_000,
  attemptsMax: 4,
  pauseMsMin: 100,
  pauseMsMax: 2000,
  restMs: 1000,
};

export interface RetryDeps {
  readonly clock: Clock;
  readonly random: Random;
  /** Clock for time limits. */
  readonly scheduler: Scheduler;
  /**
   * Clock for retry delays. It keeps the process alive, since nothing else may be pending during a
   * delay.
   */
  readonly retryScheduler: Scheduler;
  readonly limits: RetryLimits;
}

/** A classified failure. */
export interface Failure {
  readonly error: StrongroomError;
  /** Delay that the service requested; limited to `pauseMsMax`. */
  readonly retryAfterMs?: number;
}

/**
 * One attempt of a call. The signal is aborted when the attempt times out and its result is no
 * longer needed.
 */
export interface Attempt {
  readonly signal: AbortSignal;
}

/** Calls one service. */
export class Caller {
  readonly #name: string;
  readonly #deps: RetryDeps;
  #restUntilMs = Number.NEGATIVE_INFINITY;
  #lastReason = "";
  #isUnavailable = false;

  /** @param name - Name of the KEK, for error messages. */
  constructor(name: string, deps: RetryDeps) {
    this.#name = name;
    this.#deps = deps;
  }

  /** True from a call that has run out of attempts or time, until a call succeeds. */
  get isUnavailable(): boolean {
    return this.#isUnavailable;
  }

  /**
   * @param work - One attempt; may run several times.
   * @throws the last failure, as classified by `judge`: KEK_UNAVAILABLE if it is temporary.
   */
  async call<T>(
    work: (attempt: Attempt) => Promise<T>,
    judge: (error: unknown) => Failure,
  ): Promise<T> {
    const { clock, limits, retryScheduler } = this.#deps;
    const start = clock.monotonicMs();
    if (start < this.#restUntilMs)
      throw new StrongroomError("KEK_UNAVAILABLE", `${this.#lastReason}, a moment ago`);
    let delayMs = 0;
    let tries = 0;
    let retryAfterMs = 0;
    const retryIf = (error: Error, { count, elapsedMs }: Failures): boolean => {
      if (!isRetryable(error)) return false;
      delayMs = this.#delayMs(count, retryAfterMs);
      return elapsedMs + delayMs < limits.callMsMax;
    };
    const policy = { backoff: () => delayMs, retryIf, attemptsMax: limits.attemptsMax };
    const result = await retry({ clock, scheduler: retryScheduler }, policy, () => {
      tries++;
      const leftMs = Math.max(start + limits.callMsMax - clock.monotonicMs(), 1);
      return this.#attempt(work, Math.min(limits.attemptMsMax, leftMs)).catch((error) => {
        const failure: Failure = isStrongroomError(error) ? { error } : judge(error);
        retryAfterMs = failure.retryAfterMs ?? 0;
        throw failure.error;
      });
    }).catch((error) => {
      throw isRetryable(error) ? this.#exhausted(error, tries) : error;
    });
    this.#isUnavailable = false;
    return result;
  }

  #attempt<T>(work: (attempt: Attempt) => Promise<T>, msMax: number): Promise<T> {
    const start = (signal: AbortSignal) => work({ signal });
    return withTimeout(this.#deps.scheduler, msMax, start, () => {
      throw new StrongroomError("KEK_UNAVAILABLE", `no response within ${Math.round(msMax)} ms`);
    });
  }

  /**
   * Full jitter: a random delay up to the exponential bound, but at least as long as the service
   * requested.
   */
  #delayMs(tries: number, retryAfterMs: number): number {
    const { limits, random } = this.#deps;
    const bound = exponentialBackoff(limits.pauseMsMin, limits.pauseMsMax)(tries);
    const drawn = (random.public(4).readUInt32BE() / 2 ** 32) * bound;
    return Math.max(drawn, Math.min(retryAfterMs, limits.pauseMsMax));
  }

  #exhausted(error: StrongroomError, tries: number): StrongroomError {
    const { clock, limits } = this.#deps;
    this.#restUntilMs = clock.monotonicMs() + limits.restMs;
    this.#isUnavailable = true;
    this.#lastReason = `${this.#name}: ${error.detail}`;
    const detail = `${this.#lastReason}, after ${tries} attempts`;
    return new StrongroomError(error.code, detail, { cause: error });
  }
}
