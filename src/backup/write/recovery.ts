/**
 * Compares the node chosen for a recovery with the backup. Hazard: if the most up-to-date nodes are
 * lost together with etcd, the backup has the only copy of some acknowledged writes, and the
 * cluster would continue without them. See docs/design/recovery.md#recovering-a-group.
 * @module
 */
import { equalBytes } from "../../base/bytes.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { firstGeneration } from "../../control/document.ts";
import { describePosition } from "../../control/positions.ts";
import type { TimelineName } from "../../formats/backup/names.ts";
import { withinAnswer } from "../../platform/objects/objects.ts";
import type { BackupReplica } from "../backup-replica.ts";
import { describeAuthor } from "../read/authorship.ts";
import { timelinesOf } from "../read/listing.ts";
import { isCorruption, lacksKek } from "../read/source.ts";
import { readLastWrite, readTimelineRow } from "../timeline-row.ts";
import { outlastsRecovery } from "./author.ts";
import { answerMsMax, groupOf } from "./start.ts";
import { hasApplied, headUnderFormerNumber } from "./timeline-match.ts";
import {
  despiteRateLimit,
  type Reader,
  readAuthor,
  readableHeads,
  readHead,
} from "./writer-epochs.ts";

const unchecked = (why: string) => new StrongroomError("RECOVERY_BACKUP_UNCHECKED", why);

/**
 * The group may have started a timeline while this node was down, so other timelines count too. The
 * exceptions are timelines of copies, and those that an earlier recovery abandoned.
 */
async function compare(replica: BackupReplica, reader: Reader, name: TimelineName, isOwn: boolean) {
  const head = await readHead(reader, name);
  if (head === null || !equalBytes(head.header.database, replica.place.cluster)) return;
  if (hasApplied(replica, head.content)) return;
  const author = await readAuthor(reader, head);
  const { historyId, generation } = replica.node.keeper.document;
  // If the id was lost with the keyring file and etcd, any cluster's timeline may be the group's.
  const isOfGroup =
    historyId === "" ? author.generation >= firstGeneration : author.historyId === historyId;
  if (isOfGroup ? author.generation < generation : !isOwn) return;
  // A drill has the group's history id, but the group has written its own timeline since it began.
  if (!isOwn && (author.origin?.timeMs ?? 0) < readLastWrite(replica).timeMs) return;
  const { lastIndex, timeMs } = head.content;
  const detail =
    `timeline ${name.timeline} ends with entry ${lastIndex} at ${new Date(timeMs).toISOString()}` +
    `, and node ${replica.node.identity.id} has ${describePosition(replica.position)}`;
  throw new StrongroomError("RECOVERY_BACKUP_AHEAD", detail, {
    facts: { timeline: name.timeline },
  });
}

/** @param own - The last timeline that was written from this node's data. */
async function compareAll(
  replica: BackupReplica,
  reader: Reader,
  own: string | null,
): Promise<void> {
  const names = await timelinesOf(reader, groupOf(replica.node));
  for (const name of names) {
    const isOwn = name.timeline === own;
    await despiteRateLimit(() => compare(replica, reader, name, isOwn)).catch((error) => {
      // A copy may use different KEKs.
      if (isOwn || !(isCorruption(error) || lacksKek(error))) throw error;
    });
  }
  if (own === null || names.some(({ timeline }) => timeline === own)) return;
  const former = groupOf(replica.node) === 0 ? await headUnderFormerNumber(reader, own) : null;
  if (former === null) throw unchecked(`${reader.objects.url} has no timeline ${own}`);
  await despiteRateLimit(() => compare(replica, reader, former.header, true));
}

/** Hazard: a group that is running in another etcd would take the recovered one for a copy. */
async function requireNoWriter({ node }: BackupReplica, reader: Reader): Promise<void> {
  const { historyId } = node.keeper.document;
  const askedMs = node.clock.nowMs();
  for (const head of await readableHeads(reader, groupOf(node))) {
    const isOfGroup = historyId !== "" && head.author.historyId === historyId;
    if (isOfGroup && outlastsRecovery(node, head, askedMs))
      throw new StrongroomError("RECOVERY_STILL_WRITING", describeAuthor(head.author));
  }
}

/**
 * @param ignoresBackup - Accepts a backup that is newer or unreadable, but not a running writer.
 * @throws RECOVERY_STILL_WRITING, RECOVERY_BACKUP_AHEAD, RECOVERY_BACKUP_UNCHECKED.
 */
export async function checkRecovery(replica: BackupReplica, ignoresBackup: boolean): Promise<void> {
  const { destination: objects, primitives, kekSet, identity } = replica.node;
  const row = readTimelineRow(replica);
  const own = typeof row === "object" && row.writerEpoch > 0 ? row.timeline : null;
  if (objects === null) {
    if (own !== null && !ignoresBackup)
      throw unchecked(`node ${identity.id} is running without --backup`);
    return;
  }
  const read = (work: (reader: Reader) => Promise<void>): Promise<void> =>
    withinAnswer(objects, answerMsMax, (timed, signal) =>
      work({ objects: timed, signal, primitives, keks: kekSet.keks }),
    );
  try {
    await read((reader) => requireNoWriter(replica, reader));
    if (!ignoresBackup) await read((reader) => compareAll(replica, reader, own));
  } catch (error) {
    if (!isStrongroomError(error) || error.code.startsWith("RECOVERY_")) throw error;
    if (!ignoresBackup) throw unchecked(error.message);
  }
}
