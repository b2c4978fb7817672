/**
 * Retries with backoff and raises an alarm while no KEK works at startup. Hazards: a key service
 * does not say whether a refusal will last, and a service manager does not restart a node that has
 * blamed its settings. An ingress without a rule, a clock that has not been set and a locked role
 * all look permanent, and pass by themselves. A waiting node must also remain stoppable.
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
import { UnsetCredentials } from "./secrets.ts";

const backoff = exponentialBackoff(200, 10_000);

/**
 * Once a service has responded, work on many keys waits out its rate limit. Starting over would
 * never get further, because nothing is kept until all keys are done.
 */
export const rateLimitRetries = { backoff: exponentialBackoff(1000, 10_000), deadlineMs: 120_000 };

/** The errors that can end without a change to the node's settings. */
const refusals = new Set<ErrorCode>([
  "KEK_DISABLED",
  "KEK_DENIED",
  "KEK_CREDENTIALS",
  "KEK_NOT_FOUND",
  "KEK_REFUSED",
  "KEK_UNSUITABLE",
  "KEK_UNTRUSTED",
]);

/**
 * What a start waits for. Each value includes the earlier ones.
 * - `outages`: a service that does not respond. For new databases, commands and the library.
 * - `refusals`: any error of a key service. For a server whose database exists.
 * - `revocations`: a missing key file as well. For a database with `lock-without-kek`.
 */
export type AwaitedFailures = "outages" | "refusals" | "revocations";

function isAwaited(error: Error, awaits: AwaitedFailures): boolean {
  if (!isStrongroomError(error)) return false;
  if (error.retryable) return true;
  if (error.code === "KEK_MISSING") return awaits === "revocations";
  return awaits !== "outages" && refusals.has(error.code) && !(error instanceof UnsetCredentials);
}

export interface KekWaiting {
  readonly scheduler: Scheduler;
  /** Reports to the operator. The message contains neither keys nor user data. */
  readonly alarm: Alarm;
  /** True once the node has been asked to stop. */
  readonly stopping: () => boolean;
  /** Default: `outages`. */
  readonly awaits?: AwaitedFailures;
}

/**
 * Runs `work` until it succeeds or fails permanently. Each run starts from the beginning.
 * @param waiting - If absent, a temporary failure is thrown immediately.
 * @throws the errors of `work`; NODE_STOPPING.
 */
export async function waitForKek<T>(work: () => Promise<T>, waiting?: KekWaiting): Promise<T> {
  if (waiting === undefined) return work();
  const { scheduler, alarm, stopping, awaits = "outages" } = waiting;
  const policy: RetryPolicy = {
    backoff,
    retryIf: (error) => isAwaited(error, awaits),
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
