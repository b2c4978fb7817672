/**
 * Stops a group whose backup shows that a recovery has continued it in another etcd. Hazards: the
 * nodes that were given up still have a quorum of their own, and would acknowledge writes that the
 * recovered group never sees. On the other hand, neither the destination nor a copy may be able to
 * stop a live group. See docs/decisions/0411-backup-as-evidence.md.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { stopLogOf } from "../../cluster/directory-guard.ts";
import type { Author } from "../../formats/backup/content.ts";
import type { BackupReplica } from "../backup-replica.ts";
import { describeAuthor } from "../read/authorship.ts";
import { readTimelineRow } from "../timeline-row.ts";
import { isRecovering } from "./author.ts";
import { isUnreadable, type Reader, type ReadRecord, readAuthor } from "./writer-epochs.ts";

/**
 * @param head - The head of the group's own timeline.
 * @returns its author, if that node has the group's history in a later generation.
 * @throws DESTINATION_*, KEK_*.
 */
export async function successorIn(
  replica: BackupReplica,
  reader: Reader,
  head: ReadRecord,
): Promise<Author | null> {
  const { node } = replica;
  const row = readTimelineRow(replica);
  if (node.cluster === null || isRecovering(node) || typeof row === "string") return null;
  if (head.header.writerEpoch <= row.writerEpoch) return null;
  const author = await readAuthor(reader, head).catch((error) => {
    if (!isUnreadable(error)) throw error;
    return null;
  });
  const { historyId, generation } = node.keeper.document;
  const isSameHistory = historyId !== "" && author?.historyId === historyId;
  return isSameHistory && author.generation > generation ? author : null;
}

/**
 * Stops the group's log, so that none of its nodes leads again, even without access to the backup.
 * @returns the reason; null if the recovery took place in this etcd, so the node will follow it.
 * @throws LOG_UNREACHABLE, LOG_ACCESS_DENIED.
 */
export async function giveWayTo(
  { node }: BackupReplica,
  successor: Author,
): Promise<StrongroomError | null> {
  const { cluster, keeper } = node;
  if (cluster === null || !(await stopLogOf(cluster.root, keeper.document))) return null;
  const code = cluster.machine === undefined ? "BACKUP_SUPERSEDED" : "MACHINE_SUPERSEDED";
  const detail = `the backup has been continued by ${describeAuthor(successor)}`;
  const error = new StrongroomError(code, detail);
  node.alarm("superseded", error, error.explain());
  return error;
}
