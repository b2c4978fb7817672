/**
 * Compares the node that a recovery has chosen with the backup. Hazard: if the newest
 * nodes are lost together with etcd, the backup has the only copy of acknowledged writes, and the
 * cluster would go on without them. docs/decisions/0104-recovery.md.
 * @module
 */
import { equalBytes } from "../../base/bytes.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { describePosition, positionAt } from "../../control/positions.ts";
import type { Progress } from "../../formats/backup/content.ts";
import type { TimelineName } from "../../formats/backup/names.ts";
import { sessionIdOf } from "../../formats/codec/registration.ts";
import { within } from "../../platform/objects/objects.ts";
import type { Replica } from "../../replica/replica.ts";
import { timelinesOf } from "../read/listing.ts";
import { readTimelineRow } from "../timeline-row.ts";
import { answerMsMax, groupOf } from "./start.ts";
import { isUnreadable, type Reader, readAuthor, readHead } from "./writer-epochs.ts";

const unchecked = (why: string) => new StrongroomError("RECOVERY_BACKUP_UNCHECKED", why);

/** True if the node has applied the last entry of a record, and so all entries before it. */
function hasApplied(replica: Replica, { lastIndex, logDigest, sessions }: Progress): boolean {
  const { machine, control } = replica;
  if (lastIndex === machine.appliedIndex) return equalBytes(logDigest, control.logDigest);
  const ids = sessions.map(({ salt }) => sessionIdOf(salt, control.deps.sha256));
  return ids.some((session) => replica.contains(positionAt(lastIndex, session)));
}

/**
 * The group may have begun a timeline while this node was away, so the others count, too. Those of
 * copies do not, nor those that an earlier recovery has given up.
 */
async function compare(replica: Replica, reader: Reader, name: TimelineName, isOwn: boolean) {
  const head = await readHead(reader, name);
  if (head === null || !equalBytes(head.header.database, replica.place.cluster)) return;
  if (hasApplied(replica, head.content)) return;
  const author = await readAuthor(reader, head);
  const { historyId, generation } = replica.node.keeper.document;
  const isOfGroup = historyId !== "" && author.historyId === historyId;
  if (isOfGroup ? author.generation < generation : !isOwn) return;
  const { lastIndex, timeMs } = head.content;
  const detail =
    `timeline ${name.timeline} ends with entry ${lastIndex} at ${new Date(timeMs).toISOString()}` +
    `, and node ${replica.node.identity.id} has ${describePosition(replica.position)}`;
  throw new StrongroomError("RECOVERY_BACKUP_AHEAD", detail);
}

/** @param own - The timeline that the node's data has written last. */
async function compareAll(replica: Replica, reader: Reader, own: string | null): Promise<void> {
  const names = await timelinesOf(reader, groupOf(replica.node));
  for (const name of names) {
    const isOwn = name.timeline === own;
    await compare(replica, reader, name, isOwn).catch((error) => {
      // A copy may have other KEKs.
      if (isOwn || !isUnreadable(error)) throw error;
    });
  }
  if (own !== null && !names.some(({ timeline }) => timeline === own))
    throw unchecked(`${reader.objects.url} has no timeline ${own}`);
}

/** @throws RECOVERY_BACKUP_AHEAD, RECOVERY_BACKUP_UNCHECKED. */
export async function requireNoNewerBackup(replica: Replica): Promise<void> {
  const { destination: objects, primitives, kekSet, identity } = replica.node;
  const row = readTimelineRow(replica);
  const own = typeof row === "object" && row.writerEpoch > 0 ? row.timeline : null;
  if (objects === null) {
    if (own !== null) throw unchecked(`node ${identity.id} runs without --backup`);
    return;
  }
  try {
    await within({ url: objects.url, ms: answerMsMax }, (signal) =>
      compareAll(replica, { objects, signal, primitives, keks: kekSet.keks }, own),
    );
  } catch (error) {
    if (!isStrongroomError(error) || error.code.startsWith("RECOVERY_")) throw error;
    throw unchecked(error.message);
  }
}
