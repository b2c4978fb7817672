/**
 * Looks in the backup for a recovery that has continued the group in another etcd. `fence.ts` acts
 * on the result. Hazard: a drill runs the same command on the same files, and leaves the same
 * records, but at a destination that the group was not using.
 *
 * A lost group cannot write to its destination without finding its successor. So a recovery is that
 * of a copy if the group has begun a writer epoch since, which the replicated rows show even after
 * a restart. Otherwise, two facts tie a recovery to the group's own destination: it found the
 * group's timeline there, and the group has last written to the same address. Without either, it
 * does not count. See docs/design/recovery.md#backup-fencing.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { Author } from "../../formats/backup/content.ts";
import type { TimelineName } from "../../formats/backup/names.ts";
import type { BackupReplica } from "../backup-replica.ts";
import { beganElsewhere } from "../read/authorship.ts";
import { readLastWrite, readTimelineRow } from "../timeline-row.ts";
import { freshMsMax, isRecovering } from "./author.ts";
import {
  orUnreadable,
  type Reader,
  type ReadRecord,
  readAuthor,
  readableHeads,
  readRecord,
} from "./writer-epochs.ts";

export interface Successor {
  readonly author: Author;
  /**
   * True if the recovery found the group's timeline at this destination, and the group last wrote
   * to the same address. If only one of these holds, this node's `backup` setting may be wrong.
   */
  readonly isAtOwnDestination: boolean;
}

function succeeds({ node }: BackupReplica, author: Author): boolean {
  const { historyId, generation } = node.keeper.document;
  return historyId !== "" && author.historyId === historyId && author.generation > generation;
}

/**
 * A survivor that was behind the backup starts a timeline of its own. So does a clone of a running
 * group, so such a timeline counts only if it began while the group's own one was silent.
 * @param lastMs - The time of the last record in the group's own timeline; null if that is missing.
 * @throws DESTINATION_*, KEK_*.
 */
export async function successorBeside(
  replica: BackupReplica,
  reader: Reader,
  own: TimelineName,
  lastMs: number | null,
): Promise<Successor | null> {
  const { node } = replica;
  if (node.cluster === null || isRecovering(node)) return null;
  const written = readLastWrite(replica);
  const sinceMs = Math.max(written.timeMs, lastMs === null ? 0 : lastMs + freshMsMax);
  const isInSilence = (ms: number): boolean => ms > sinceMs && ms <= node.clock.nowMs();
  if (!isInSilence(node.clock.nowMs())) return null;
  let doubtful: Successor | null = null;
  for (const { author } of await readableHeads(reader, own.group, own.timeline)) {
    const { origin } = author;
    if (origin === null || !succeeds(replica, author) || !isInSilence(origin.timeMs)) continue;
    const foundOwn =
      !beganElsewhere(origin) && (lastMs !== null || origin.timeline === own.timeline);
    if (foundOwn && written.isAtThisAddress) return { author, isAtOwnDestination: true };
    if (foundOwn || written.isAtThisAddress) doubtful = { author, isAtOwnDestination: false };
  }
  return doubtful;
}

/** True if a recovery took over this timeline before the group's newest writer epoch began. */
async function isCopiedTimeline(
  replica: BackupReplica,
  reader: Reader,
  { header, content }: ReadRecord,
  writerEpoch: number,
): Promise<boolean> {
  const read = async (number = 0) =>
    number === 0 ? null : orUnreadable(readRecord(reader, header, number));
  const own = (await read(writerEpoch))?.content;
  const { generation } = replica.node.keeper.document;
  if (own !== undefined) return own.kind !== "writer-epoch" || own.author.generation > generation;
  // That record has been pruned, so in the group's own timeline, all remaining ones are younger.
  const base = (await read(content.base))?.content;
  const oldest = base?.kind === "base" ? await read(base.bases[0].record) : null;
  if (oldest === null || oldest.header.number < writerEpoch) return false;
  return oldest.content.timeMs + freshMsMax < readLastWrite(replica).timeMs;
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
): Promise<Successor | null> {
  const { node } = replica;
  const row = readTimelineRow(replica);
  if (node.cluster === null || isRecovering(node) || typeof row === "string") return null;
  if (head === null || head instanceof StrongroomError) {
    // The successor's operator may have deleted the timeline, which begins with its keys.
    const isMissing =
      row.writerEpoch > 0 && (head === null || head.code === "BACKUP_OBJECT_MISSING");
    const own = { group: node.cluster.root.place.group, timeline: row.timeline };
    return isMissing ? successorBeside(replica, reader, own, null) : null;
  }
  const beside = () => successorBeside(replica, reader, head.header, head.content.timeMs);
  if (head.header.writerEpoch <= row.writerEpoch) return beside();
  const author = await orUnreadable(readAuthor(reader, head));
  if (author === null || !succeeds(replica, author)) return beside();
  if (await isCopiedTimeline(replica, reader, head, row.writerEpoch)) return null;
  return { author, isAtOwnDestination: readLastWrite(replica).isAtThisAddress };
}
