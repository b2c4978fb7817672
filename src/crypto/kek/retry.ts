/**
 * Calls a KMS with time limits for each attempt and for the whole call. Temporary failures are
 * retried with exponential backoff and full jitter, so that many nodes that fail together do not
 * overload the service when it comes back.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Clock, Random, Scheduler } from "../../base/ports.ts";

export interface RetryLimits {
  /** Maximum duration of one attempt, including the response. */
  readonly attemptMsMax: number;
  /** Maximum duration of a call, including all attempts and pauses. */
  readonly callMsMax: number;
  readonly attemptsMax: number;
  /** Upper bound of the first random pause. It doubles with each further pause. */
  readonly pauseMsMin: number;
  readonly pauseMsMax: number;
  /** After a call without a response, no new call starts for this time. */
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
  /** Clock for pauses. It keeps the process alive, which nothing else may do during a pause. */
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
 * One attempt of a call. The signal fires when its time is over and its result is no longer used.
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

  /** @param name - Name of the KEK, for error messages. */
  constructor(name: string, deps: RetryDeps) {
    this.#name = name;
    this.#deps = deps;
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
    for (let tries = 1; ; tries++) {
      const left = Math.max(start + limits.callMsMax - clock.monotonicMs(), 1);
      try {
        return await this.#attempt(work, Math.min(limits.attemptMsMax, left));
      } catch (error) {
        const failure = isStrongroomError(error) ? { error } : judge(error);
        if (!failure.error.retryable) throw failure.error;
        const pause = this.#pause(tries, failure.retryAfterMs);
        const over = clock.monotonicMs() - start + pause >= limits.callMsMax;
        if (tries >= limits.attemptsMax || over) throw this.#exhausted(failure.error, tries);
        await retryScheduler.delay(pause);
      }
    }
  }

  async #attempt<T>(work: (attempt: Attempt) => Promise<T>, msMax: number): Promise<T> {
    const controller = new AbortController();
    let settled = false;
    const late = this.#deps.scheduler.delay(msMax).then(() => {
      if (!settled) controller.abort();
      throw new StrongroomError("KEK_UNAVAILABLE", `no response within ${Math.round(msMax)} ms`);
    });
    // Both promises continue after the race. Ignore their later errors.
    late.catch(() => {});
    const answer = work({ signal: controller.signal });
    answer.catch(() => {});
    try {
      return await Promise.race([answer, late]);
    } finally {
      settled = true;
    }
  }

  /**
   * Full jitter: a random pause up to the exponential bound, but at least as long as the service
   * requested.
   */
  #pause(tries: number, retryAfterMs = 0): number {
    const { limits, random } = this.#deps;
    const bound = Math.min(limits.pauseMsMin * 2 ** (tries - 1), limits.pauseMsMax);
    const drawn = (random.bytes(4).readUInt32BE() / 2 ** 32) * bound;
    return Math.max(drawn, Math.min(retryAfterMs, limits.pauseMsMax));
  }

  #exhausted(error: StrongroomError, tries: number): StrongroomError {
    const { clock, limits } = this.#deps;
    this.#restUntilMs = clock.monotonicMs() + limits.restMs;
    this.#lastReason = `${this.#name}: ${error.detail}`;
    const detail = `${this.#lastReason}, tried ${tries} times`;
    return new StrongroomError(error.code, detail, { cause: error });
  }
}
