/**
 * Retries with backoff and raises an alarm while a KEK service is unreachable at startup, because
 * such outages are usually short. A permanent error aborts startup, unless the node is configured
 * to lock without a KEK, since the KEK's owner may undo a revocation. Hazard: a waiting node must
 * remain stoppable.
 * @module
 */

import type { Alarm } from "../../base/alarm.ts";
import { type ErrorCode, isStrongroomError } from "../../base/errors.ts";
import type { Scheduler } from "../../base/ports.ts";
import {
  exponentialBackoff,
  type RetryPolicy,
  type RetryPorts,
  retry,
  stoppable,
} from "../../base/retry.ts";

const backoff = exponentialBackoff(200, 10_000);

/**
 * Once a service has responded, work on many keys waits out its rate limit. Starting over would
 * never get further, because nothing is kept until all keys are done.
 */
export const rateLimitRetries = { backoff: exponentialBackoff(1000, 10_000), deadlineMs: 120_000 };

/** The errors that indicate that a KEK's owner has revoked it. */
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
  /** Reports to the operator. The message contains neither keys nor user data. */
  readonly alarm: Alarm;
  /** True once the node has been asked to stop. */
  readonly stopping: () => boolean;
  /** If true, also wait for a KEK that is disabled, denied or missing. */
  readonly awaitsRevoked?: boolean;
}

/**
 * Runs `work` until it succeeds or fails permanently. Each run starts from the beginning.
 * @param waiting - If absent, a temporary failure is thrown immediately.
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

/** A `persist` for `unwrapAll` that fails at once if the service is down from the beginning. */
export function retryingAfterFirst(ports: RetryPorts) {
  let calls = 0;
  return (unwrap: () => Promise<Buffer>): Promise<Buffer> =>
    calls++ === 0 ? unwrap() : retry(ports, rateLimitRetries, unwrap);
}
