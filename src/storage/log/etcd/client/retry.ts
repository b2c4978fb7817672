/**
 * Retries a transaction until etcd responds. Use it only for transactions that are safe to execute
 * twice.
 * @module
 */

import { StrongroomError } from "../../../../base/errors.ts";
import type { Clock, Scheduler } from "../../../../base/ports.ts";
import { type RetryPolicy, retry } from "../../../../base/retry.ts";
import { GrpcError } from "../../../../platform/net/grpc.ts";
import { type EtcdChannel, isDenied, isFull } from "./channel.ts";
import { reclaim } from "./maintenance.ts";
import type { EtcdTransaction } from "./requests.ts";
import type { TransactionResult } from "./responses.ts";

const timeoutMs = 2000;
const retryMs = 100;
const retryDeadlineMs = 15_000;

/**
 * Tries once to free the space of a full etcd, because this node may be starting while no other
 * node is running.
 * @throws LOG_UNREACHABLE or LOG_ETCD_FULL after 15 s; LOG_ACCESS_DENIED.
 */
export async function transactWithRetries(
  channel: EtcdChannel,
  { clock, scheduler }: { readonly clock: Clock; readonly scheduler: Scheduler },
  transaction: EtcdTransaction,
): Promise<TransactionResult> {
  let hasReclaimed = false;
  const policy: RetryPolicy = {
    backoff: retryMs,
    deadlineMs: retryDeadlineMs,
    retryIf: (error) => error instanceof GrpcError && !isDenied(error),
    onRetry: async (error) => {
      if (error instanceof GrpcError && isFull(error) && !hasReclaimed) {
        hasReclaimed = true;
        // The next attempt reveals whether this worked.
        await reclaim(channel, transaction.success[0].key).catch(() => {});
      }
    },
  };
  try {
    return await retry({ clock, scheduler }, policy, () =>
      channel.transact(transaction, timeoutMs),
    );
  } catch (error) {
    if (!(error instanceof GrpcError)) throw error;
    if (isDenied(error)) throw new StrongroomError("LOG_ACCESS_DENIED", error.message);
    const code = isFull(error) ? "LOG_ETCD_FULL" : "LOG_UNREACHABLE";
    throw new StrongroomError(code, error.message, { cause: error });
  }
}
