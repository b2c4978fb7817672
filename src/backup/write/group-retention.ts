/**
 * The retention period of a group. Hazard: whichever node leads prunes the backup of all, so a
 * mistyped `--backup-keep` on one machine would delete restore points for good. The longest setting
 * among the running nodes therefore applies.
 * @module
 */
import { isStrongroomError } from "../../base/errors.ts";
import type { NodeSystem } from "../../replica/node-context.ts";
import { definePeerCall } from "../../replica/peers/peer-call.ts";
import { policiesOf } from "../../replica/policies.ts";
import type { BackupReplica } from "../backup-replica.ts";

export const keepCall = definePeerCall(
  "backup-keep",
  { idempotent: true, timeoutMs: 1000 },
  async (replica: BackupReplica): Promise<number> =>
    replica.node.destination === null ? 0 : policiesOf(replica).keepMs,
);

/** A node that does not answer is omitted, because it must not fill the destination. */
export async function groupKeepMs(node: NodeSystem, ownMs: number): Promise<number> {
  if (node.cluster === null) return ownMs;
  const settings = await node.peers.atEveryNode(keepCall, undefined, (error) => {
    if (!isStrongroomError(error)) throw error;
    return 0;
  });
  return Math.max(ownMs, ...settings);
}
