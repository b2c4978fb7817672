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
import type { TimelineName } from "../../formats/backup/names.ts";
import type { BackupReplica } from "../backup-replica.ts";
import { describeAuthor } from "../read/authorship.ts";
import { readTimelineRow } from "../timeline-row.ts";
import { freshMsMax, isRecovering } from "./author.ts";
import {
  isUnreadable,
  type Reader,
  type ReadRecord,
  readAuthor,
  readableHeads,
} from "./writer-epochs.ts";

function succeeds({ node }: BackupReplica, author: Author): boolean {
  const { historyId, generation } = node.keeper.document;
  return historyId !== "" && author.historyId === historyId && author.generation > generation;
}

/**
 * A survivor that was behind the backup starts a timeline of its own. So does a clone of a running
 * group, so such a timeline counts only if it began while the group's own one was silent.
 * @param lastMs - The time of the last record in the group's own timeline.
 * @throws DESTINATION_*, KEK_*.
 */
export async function successorBeside(
  replica: BackupReplica,
  reader: Reader,
  own: TimelineName,
  lastMs: number,
): Promise<Author | null> {
  const { node } = replica;
  const isInSilence = (ms: number): boolean => ms > lastMs + freshMsMax && ms <= node.clock.nowMs();
  if (node.cluster === null || isRecovering(node) || !isInSilence(node.clock.nowMs())) return null;
  for (const { author } of await readableHeads(reader, own.group, own.timeline))
    if (succeeds(replica, author) && isInSilence(author.origin?.timeMs ?? 0)) return author;
  return null;
}

/**
 * @param head - The head of the group's own timeline, or the reason why it cannot be read.
 * @returns a node that has continued the group's history in a later generation, or null.
 * @throws DESTINATION_*, KEK_*.
 */
export async function successorIn(
  replica: BackupReplica,
  reader: Reader,
  head: ReadRecord | StrongroomError | null,
): Promise<Author | null> {
  const { node } = replica;
  const row = readTimelineRow(replica);
  if (node.cluster === null || isRecovering(node) || typeof row === "string") return null;
  if (head === null || head instanceof StrongroomError) {
    // The successor's operator may have deleted the timeline, which begins with its keys.
    const isDeleted =
      row.writerEpoch > 0 && (head === null || head.code === "BACKUP_OBJECT_MISSING");
    const own = { group: node.cluster.root.place.group, timeline: row.timeline };
    return isDeleted ? successorBeside(replica, reader, own, Number.NEGATIVE_INFINITY) : null;
  }
  const beside = () => successorBeside(replica, reader, head.header, head.content.timeMs);
  if (head.header.writerEpoch <= row.writerEpoch) return beside();
  const author = await readAuthor(reader, head).catch((error) => {
    if (!isUnreadable(error)) throw error;
    return null;
  });
  return author !== null && succeeds(replica, author) ? author : beside();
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
