/**
 * Repeats a transaction until etcd answers. Only for transactions that may be executed twice.
 * @module
 */
import { StrongroomError } from "../../../../base/errors.ts";
import type { Clock, Scheduler } from "../../../../base/ports.ts";
import { GrpcError } from "../../../../platform/net/grpc.ts";
import { type EtcdChannel, isDenied } from "./channel.ts";
import type { EtcdTransaction } from "./requests.ts";
import type { TransactionResult } from "./responses.ts";

const timeoutMs = 2000;
const retryMs = 100;
const patienceMs = 15_000;

/** @throws LOG_UNREACHABLE after 15 s without an answer; LOG_ACCESS_DENIED. */
export async function transactPatiently(
  channel: EtcdChannel,
  { clock, scheduler }: { readonly clock: Clock; readonly scheduler: Scheduler },
  transaction: EtcdTransaction,
): Promise<TransactionResult> {
  const endMs = clock.monotonicMs() + patienceMs;
  for (;;) {
    try {
      return await channel.transact(transaction, timeoutMs);
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      if (isDenied(error)) throw new StrongroomError("LOG_ACCESS_DENIED", error.message);
      if (clock.monotonicMs() > endMs)
        throw new StrongroomError("LOG_UNREACHABLE", error.message, { cause: error });
      await scheduler.delay(retryMs);
    }
  }
}
