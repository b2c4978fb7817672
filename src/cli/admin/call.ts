/**
 * Sends one change to the node, at most once. The change has a random request id, so that it can be
 * retried if the response is lost. The command retries a few times itself, then prints the id for
 * the user.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { type RetryPolicy, retry } from "../../base/retry.ts";
import { keepAliveTime } from "../../platform/process/scheduler.ts";
import type { CliContext } from "../context.ts";
import { renderDuration } from "./progress.ts";
import type { Options } from "./target.ts";

const attemptsMax = 3;
/** Delay between attempts. The nodes need this long to reconnect after a peer key rotation. */
const pauseMs = 700;
/**
 * After these errors it is unknown whether the change happened. It is safe to repeat the request
 * with the same id.
 */
const ambiguous = new Set(["ADMIN_OUTCOME_UNKNOWN", "ADMIN_STREAM_BROKEN"]);

function requestIdOf(context: CliContext, options: Options): string {
  const given = options.requestId;
  if (given === undefined) return context.random.public(16).toString("hex");
  if (typeof given !== "string" || !/^[0-9a-f]{32}$/.test(given))
    throw new StrongroomError("CONFIG_INVALID", "--request-id: must be 32 hex digits");
  return given;
}

/**
 * Sends one change, at most once.
 * @throws the error of the node. If the outcome is unknown, the detail contains the request id.
 */
export async function change<T>(
  context: CliContext,
  options: Options,
  call: (requestId: string) => Promise<T>,
): Promise<T> {
  const requestId = requestIdOf(context, options);
  let mayHaveRun = false;
  const retryIf = (error: unknown): boolean => {
    if (!isStrongroomError(error)) return false;
    mayHaveRun ||= ambiguous.has(error.code);
    // On a busy machine, an election may take longer than the node waits for it.
    return ambiguous.has(error.code) || error.code === "CLUSTER_NO_LEADER";
  };
  try {
    return await retry(keepAliveTime, { backoff: pauseMs, attemptsMax, retryIf }, () =>
      call(requestId),
    );
  } catch (error) {
    if (!retryIf(error) || !mayHaveRun) throw error;
    const detail = `repeat the command with --request-id ${requestId}`;
    throw new StrongroomError("ADMIN_OUTCOME_UNKNOWN", detail, { cause: error });
  }
}

const isRunning = (error: Error): boolean =>
  isStrongroomError(error, "KEY_OPERATION_TIMEOUT") ||
  (isStrongroomError(error, "ADMIN_OUTCOME_UNKNOWN") && error.facts.isRunning === true);

/** Like `change`, for work that grows with the data. Waits while the node says that it runs. */
export function longChange<T>(
  context: CliContext,
  options: Options,
  call: (requestId: string) => Promise<T>,
): Promise<T> {
  return change(context, options, (requestId) => {
    const policy: RetryPolicy = {
      backoff: 1,
      retryIf: isRunning,
      onRetry: (_error, { elapsedMs }) =>
        context.err(`request ${requestId} is still running after ${renderDuration(elapsedMs)}`),
    };
    let isRepeated = false;
    return retry(keepAliveTime, policy, async () => {
      try {
        return await call(requestId);
      } catch (cause) {
        if (isRepeated && isStrongroomError(cause, "CLUSTER_NO_LEADER"))
          throw new StrongroomError("ADMIN_OUTCOME_UNKNOWN", "the leader has failed", { cause });
        isRepeated = true;
        throw cause;
      }
    });
  });
}

/** @throws CONFIRMATION_MISSING unless `--yes` is given. */
export function confirmed(options: Options, what: string): void {
  if (options.yes !== true) throw new StrongroomError("CONFIRMATION_MISSING", what);
}
