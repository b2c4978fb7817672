/**
 * Determines which node writes a timeline. Hazard: a copy of a database shares its destination, and
 * must not mistake the running original's timeline for its own or for an old one. Reading can take
 * minutes, so the age of a head counts up to `askedMs`, the time just before it was requested.
 * @module
 */
import { firstGeneration } from "../../control/document.ts";
import type { Author } from "../../formats/backup/content.ts";
import type { TimelineName } from "../../formats/backup/names.ts";
import type { NodeSystem } from "../../replica/node-context.ts";
import type { BackupReplica } from "../backup-replica.ts";
import { activityOf, describeTimeline, idleMsMax } from "../read/authorship.ts";
import { isCorruption, lacksKek } from "../read/source.ts";
import { readOrigin } from "../timeline-row.ts";
import {
  orUnreadable,
  type Reader,
  type ReadRecord,
  readAuthor,
  readHead,
} from "./writer-epochs.ts";

/** A running writer's newest record is younger than this, allowing for clock skew. */
export const freshMsMax = idleMsMax + 5000;

/** A recovery with a shortened wait does not show that the former leader has fallen silent. */
export const hasShortWait = ({ options }: NodeSystem): boolean =>
  options.recoveryWaitMs !== undefined && options.recoveryWaitMs < 2 * freshMsMax;

/** True during the steps of `cluster recover --lost`. */
export function isRecovering({ cluster }: NodeSystem): boolean {
  const state = cluster?.machine?.file.state;
  return state === "salvage" || state === "renew";
}

export function authorOf(replica: BackupReplica): Author {
  const { identity, host, disk, options, keeper } = replica.node;
  const { historyId, generation } = keeper.document;
  return {
    nodeId: identity.id,
    host,
    dataDir: disk.realPath(options.dataDir),
    // A recovery that can still fail must not stop the other machines.
    historyId: isRecovering(replica.node) ? "" : historyId,
    generation,
    origin: readOrigin(replica),
  };
}

/** The head of a timeline that a node in another directory may still be writing. */
export interface OtherWriter {
  readonly head: ReadRecord;
  readonly about: string;
}

/** @returns null if this directory wrote the head, or if its writer has stopped. */
export async function otherWriter(
  replica: BackupReplica,
  reader: Reader,
  head: ReadRecord,
  askedMs: number,
): Promise<OtherWriter | null> {
  if (activityOf(head.content, askedMs) !== "live") return null;
  const own = authorOf(replica);
  const author = (await orUnreadable(readAuthor(reader, head))) ?? own;
  const isHere = author.host === own.host && author.dataDir === own.dataDir;
  if (isHere) return null;
  const about = `timeline ${head.header.timeline}: ${describeTimeline(head.content, author)}`;
  return { head, about };
}

/** A recovery waits 33 s after the last leader, so a recent record is from another etcd. */
export function outlastsRecovery(node: NodeSystem, { content }: ReadRecord, askedMs: number) {
  const { timeMs } = content;
  const isFresh = timeMs > askedMs - freshMsMax && timeMs < node.clock.nowMs() + freshMsMax;
  return isFresh && activityOf(content, askedMs) === "live" && !hasShortWait(node);
}

/**
 * A recent record from an earlier generation shows that the recovered node is a clone in another
 * etcd, and that its original is still running.
 * @returns a description of the timeline, or null if it has no such head.
 */
export async function originalOfClone(
  replica: BackupReplica,
  reader: Reader,
  head: ReadRecord,
  askedMs: number,
) {
  const { generation } = replica.node.keeper.document;
  if (generation <= firstGeneration || !outlastsRecovery(replica.node, head, askedMs)) return null;
  const author = await orUnreadable(readAuthor(reader, head));
  if (author === null || author.generation === 0 || author.generation >= generation) return null;
  return `timeline ${head.header.timeline}: ${describeTimeline(head.content, author)}`;
}

/** `GroupBackup.describe`. */
export async function describeOther(reader: Reader, name: TimelineName, nowMs: number) {
  try {
    const head = await readHead(reader, name);
    if (head === null) return { text: "it has no records", isLive: false };
    const text = describeTimeline(head.content, await readAuthor(reader, head));
    return { text, isLive: activityOf(head.content, nowMs) === "live" };
  } catch (error) {
    if (!isCorruption(error) && !lacksKek(error)) throw error;
    return { text: "this node cannot read it", isLive: false };
  }
}
