/**
 * Retries while a KEK service is unreachable at a start, with backoff and an alarm, because such
 * outages are usually short. A permanent error refuses the start, unless the node locks without a
 * KEK: the owner of the KEK may take a revocation back. Hazard: a waiting node that cannot be
 * stopped.
 * @module
 */

import type { Alarm } from "../../base/alarm.ts";
import { type ErrorCode, isStrongroomError } from "../../base/errors.ts";
import type { Scheduler } from "../../base/ports.ts";
import { exponentialBackoff, type RetryPolicy, retry, stoppable } from "../../base/retry.ts";

const backoff = exponentialBackoff(200, 10_000);

/** The errors of a KEK whose owner has withdrawn it. */
const revocations = new Set<ErrorCode>([
  "KEK_DISABLED",
  "KEK_DENIED",
  "KEK_CREDENTIALS",
  "KEK_NOT_FOUND",
  "KEK_REFUSED",
  "KEK_MISSING",
]);

export interface KekWaiting {
  readonly scheduler: Scheduler;
  /** Reports to the operator. The text contains no keys and no user data. */
  readonly alarm: Alarm;
  /** True once the node was asked to stop. */
  readonly stopping: () => boolean;
  /** True: also wait for a KEK that is disabled, denied or missing. */
  readonly awaitsRevoked?: boolean;
}

/**
 * Runs `work` until it succeeds or fails permanently. Each run starts from the beginning.
 * @param waiting - Without it, a temporary failure is thrown at once.
 * @throws the errors of `work`; NODE_STOPPING.
 */
export async function waitForKek<T>(work: () => Promise<T>, waiting?: KekWaiting): Promise<T> {
  if (waiting === undefined) return work();
  const { scheduler, alarm, stopping, awaitsRevoked = false } = waiting;
  const policy: RetryPolicy = {
    backoff,
    retryIf: (error) =>
      isStrongroomError(error) &&
      (error.retryable || (awaitsRevoked && revocations.has(error.code))),
    onRetry: (error) => alarm("kek-unavailable", error, `startup is waiting: ${error.message}`),
  };
  return retry({ scheduler: stoppable(scheduler, stopping) }, policy, () => work());
}
