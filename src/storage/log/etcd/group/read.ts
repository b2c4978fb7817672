/**
 * Reads ranges of a group's keys. Hazard: another etcd client may have put unrelated keys into
 * these ranges. They could be mistaken for entries or liveness records, or fill a page, so the node
 * deletes them.
 * @module
 */
import type { EtcdChannel } from "../client/channel.ts";
import type { Operation } from "../client/requests.ts";
import type { TransactionResult } from "../client/responses.ts";
import type { GroupKeys } from "../format/keys.ts";

/** Below etcd's default limit for operations per transaction. */
const deletionsMax = 100;

/** Runs the reads in one transaction. The result contains no stray keys. @throws GrpcError. */
export async function readGroup(
  channel: EtcdChannel,
  keys: GroupKeys,
  reads: readonly Operation[],
  timeoutMs: number,
): Promise<TransactionResult> {
  for (;;) {
    const result = await channel.transact({ success: reads }, timeoutMs);
    const stray = result.ranges.flatMap(({ found }) =>
      found.filter(({ key }) => keys.isStray(key)),
    );
    if (stray.length === 0) return result;
    const success = stray
      .slice(0, deletionsMax)
      .map(({ key }) => ({ kind: "delete", key }) as const);
    await channel.transact({ success }, timeoutMs);
  }
}
