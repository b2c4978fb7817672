/**
 * Lets a long command survive a failover, a restart of the node it is talking to, or a short etcd
 * outage. A command makes its first call without this, so that a wrong address fails immediately.
 * @module
 */

import { type ErrorCode, isStrongroomError } from "../../base/errors.ts";
import { exponentialBackoff, type RetryPolicy, retry } from "../../base/retry.ts";
import { keepAliveScheduler } from "../../platform/process/scheduler.ts";
import type { CliContext } from "../context.ts";
import { renderDuration } from "./progress.ts";

const outageMsMax = 300_000;
const backoff = exponentialBackoff(100, 1000);
/** Shorter outages are not reported. */
const quietMs = 1000;
/** Time between two messages about the same outage. */
const noticeMs = 15_000;

const outageCodes: readonly ErrorCode[] = [
  "ADMIN_BUSY",
  "ADMIN_NOT_RUNNING",
  "ADMIN_OUTCOME_UNKNOWN",
  "ADMIN_STREAM_BROKEN",
  "CLUSTER_CUT_OFF",
  "CLUSTER_NO_LEADER",
  "CLUSTER_NOT_JOINED",
  "DIRECTORY_UNREACHABLE",
  "LOG_CLOSED",
  "LOG_UNREACHABLE",
  "NODE_NOT_LEADER",
  "NODE_STARTING",
  "NODE_STOPPING",
  "PEER_BEHIND",
  "PEER_UNREACHABLE",
];

/**
 * Retries a step until it succeeds, for up to five minutes after its first failure, or after the
 * last progress of a node that is starting.
 * @param step - Must be safe to repeat. It should call `clientOf` itself, because a restarted node
 *   may have a different port. A long step calls `progressed`, after which a failure is a new
 *   outage.
 * @param further - Other coded errors after which the step is retried.
 * @throws the last error of the step.
 */
export async function retryOutages<T>(
  context: Pick<CliContext, "clock" | "err">,
  step: (progressed: () => void) => Promise<T>,
  further: readonly ErrorCode[] | "all" = [],
): Promise<T> {
  const codes = further === "all" ? [] : [...outageCodes, ...further];
  let noticeAtMs = quietMs;
  let progressedMs = Number.NEGATIVE_INFINITY;
  const leftMs = (failingMs: number): number =>
    outageMsMax - Math.min(failingMs, context.clock.monotonicMs() - progressedMs);
  const policy: RetryPolicy = {
    backoff,
    retryIf: (error, { failingMs }) => isStrongroomError(error, ...codes) && leftMs(failingMs) > 0,
    onRetry: (error, { count, failingMs }) => {
      if (count === 1) noticeAtMs = quietMs;
      if (failingMs < noticeAtMs) return;
      context.err(`${error.message}: trying again for ${renderDuration(leftMs(failingMs))}`);
      noticeAtMs = failingMs + noticeMs;
    },
  };
  let startupStep = "";
  return retry({ clock: context.clock, scheduler: keepAliveScheduler }, policy, (progressed) =>
    step(progressed).catch((error) => {
      const isStarting = isStrongroomError(error, "NODE_STARTING");
      if (isStarting && error.detail !== startupStep) {
        startupStep = error.detail;
        progressedMs = context.clock.monotonicMs();
      }
      throw error;
    }),
  );
}
