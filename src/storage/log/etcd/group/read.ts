/**
 * Reads ranges of a group's keys. Hazard: somebody else may have put keys with other names into
 * these ranges. They would be taken for entries or liveness records, or fill a page. So a node
 * deletes them.
 * @module
 */
import type { EtcdChannel } from "../client/channel.ts";
import type { Operation } from "../client/requests.ts";
import type { TransactionResult } from "../client/responses.ts";
import type { GroupKeys } from "../format/keys.ts";

/** Fewer than etcd takes in one transaction by default. */
const deletionsMax = 100;

/** Runs the reads in one transaction. Its result has no stray key. @throws GrpcError. */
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
