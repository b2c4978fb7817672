/**
 * Keeps the backup of a group at its destination. Hazard: whichever node leads writes the backup of
 * all, so a mistyped `--backup` or a missing volume on one machine would move it to a place where
 * nobody looks for it. The backup therefore moves only if no running node can continue it. Until
 * then, a leader that lacks it hands over. See docs/decisions/0550-copies-and-successors.md.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { timelinePrefix } from "../../formats/backup/names.ts";
import { withinAnswer } from "../../platform/objects/objects.ts";
import { resignCall } from "../../replica/api/handover.ts";
import { definePeerCall } from "../../replica/api/peer-call.ts";
import type { BackupReplica } from "../backup-replica.ts";
import { readLastWrite, readTimelineRow } from "../timeline-row.ts";
import type { BackupContext } from "./context.ts";
import { askOthers, requireFollowing, viewMsMax } from "./other-nodes.ts";
import { groupOf } from "./start.ts";

/** Each handover interrupts the clients, and the successor may keep losing its election. */
const handoverMsMin = 60_000;

/**
 * True if this node has the address to which the group last wrote, and finds the timeline there.
 * The leader and the others use the same test, so two nodes never hand over to each other.
 * @throws DESTINATION_*.
 */
async function holdsBackup(replica: BackupReplica): Promise<boolean> {
  const { node } = replica;
  const row = readTimelineRow(replica);
  if (node.destination === null || typeof row === "string") return false;
  if (!readLastWrite(replica).isAtThisAddress) return false;
  const prefix = timelinePrefix({ group: groupOf(node), timeline: row.timeline }, "keys");
  const keys = await withinAnswer(node.destination, viewMsMax, (objects, signal) =>
    objects.list(prefix, { signal, limit: 1 }),
  );
  return keys.length > 0;
}

/** True if the node could lead the group, and continue its backup. */
export const holdsBackupCall = definePeerCall(
  "holds-backup",
  { idempotent: true, timeoutMs: 2 * viewMsMax },
  async (replica: BackupReplica): Promise<boolean> => {
    requireFollowing(replica);
    const canLead = replica.state.haltedBy === null && replica.writeRefusal === null;
    return canLead && holdsBackup(replica);
  },
);

/**
 * Called by a leader that cannot continue the timeline at its own destination. Returns if it may
 * begin another one there.
 * @throws BACKUP_ELSEWHERE; DESTINATION_*, and the errors of `askOthers`.
 */
export async function leaveBackupToHolder({ replica, destination }: BackupContext): Promise<void> {
  const { node } = replica;
  if (node.cluster === null || (await holdsBackup(replica))) return;
  const holder = (await askOthers(replica, holdsBackupCall, true)).find(({ answer }) => answer);
  if (holder === undefined) return;
  const { nodeId, incarnation } = holder.member;
  const detail = `${node.destination?.url} lacks the backup that node ${nodeId} has`;
  const nowMs = node.clock.monotonicMs();
  if (node.peers.leads() && nowMs - destination.handedOverMs >= handoverMsMin) {
    destination.handedOverMs = nowMs;
    const reason = new StrongroomError("BACKUP_ELSEWHERE", `${detail}, so that node takes over`);
    node.alarm("backup-not-shared", reason, reason.explain());
    await node.peers.atLeader(resignCall, incarnation, { waitMs: 0 });
  }
  throw new StrongroomError("BACKUP_ELSEWHERE", detail);
}
