/**
 * Decides what to stop when a node has found a successor in its backup. Hazards: the nodes that a
 * recovery has given up still have a quorum, and would acknowledge writes that the recovered group
 * never sees. But this node may merely be looking at the wrong destination.
 *
 * - Nothing stops if the leader can still write the group's timeline at its own destination.
 * - The log stops, for all nodes and until a recovery, if the successor is at the group's own
 *   destination and no other node sees an undisturbed timeline.
 * - Otherwise, only this node refuses to serve, and it records nothing. If the successor is real,
 *   each of the others finds it too.
 *
 * The log also stops if etcd has been restored to a state that is older than the backup.
 *
 * See docs/design/recovery.md#backup-fencing.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { stopLogOf } from "../../cluster/groups/directory-guard.ts";
import { lineageOf } from "../../cluster/recovery/log-match.ts";
import { withinAnswer } from "../../platform/objects/objects.ts";
import { definePeerCall } from "../../replica/peers/peer-call.ts";
import type { BackupReplica } from "../backup-replica.ts";
import { describeAuthor } from "../read/authorship.ts";
import { readTimelineRow } from "../timeline-row.ts";
import { askOthers, orNull, requireFollowing, viewMsMax } from "./other-nodes.ts";
import { type Successor, successorIn } from "./successor.ts";
import type { TimelineMatch } from "./timeline-match.ts";
import { startTimeOf } from "./wall-time.ts";
import {
  orUnreadable,
  type Reader,
  type ReadRecord,
  readAuthor,
  readHead,
  readRecord,
} from "./writer-epochs.ts";

/**
 * What a node finds at its own destination. `intact`: the group's timeline, without a successor.
 * `written`: the same, and the node has just begun a writer epoch there.
 */
type TimelineView = "written" | "intact" | "no-objection";

async function viewOf(replica: BackupReplica): Promise<TimelineView> {
  const { node, backup } = replica;
  const { destination, primitives, kekSet, cluster } = node;
  const row = readTimelineRow(replica);
  if (destination === null || cluster === null || typeof row === "string") return "no-objection";
  const name = { group: cluster.root.place.group, timeline: row.timeline };
  const isIntact = await withinAnswer(destination, viewMsMax, async (objects, signal) => {
    const reader = { objects, signal, primitives, keks: kekSet.keks };
    const head = await readHead(reader, name);
    return head !== null && (await successorIn(replica, reader, head)) === null;
  });
  if (!isIntact) return "no-objection";
  if (backup === null || !node.peers.leads()) return "intact";
  // The epoch's rows settle the question for good, also for a node that leads later.
  return (await backup.beginWriterEpoch().then(() => "written" as const, orNull)) ?? "intact";
}

export const timelineViewCall = definePeerCall(
  "timeline-view",
  { idempotent: true, timeoutMs: 3 * viewMsMax },
  async (replica: BackupReplica): Promise<TimelineView> => {
    requireFollowing(replica);
    return (await viewOf(replica).catch(orNull)) ?? "no-objection";
  },
);

/** A record from after the start may be a clone's, which must not stop its original. */
export function predatesStart(replica: BackupReplica, { content }: ReadRecord): boolean {
  return content.timeMs < startTimeOf(replica);
}

/**
 * Stops the log if the group itself has backed up entries that etcd no longer has. To a node that
 * was down since before them, or has been restored along with it, such an etcd looks intact. A
 * recovery starts a new generation, so the writes that it has given up do not count.
 * @throws LOG_LOST if it has stopped the log; LOG_UNREACHABLE, DESTINATION_*, KEK_*.
 */
export async function stopIfLogRestored(
  replica: BackupReplica,
  reader: Reader,
  match: TimelineMatch,
): Promise<void> {
  const { cluster, keeper } = replica.node;
  if (cluster === null || match.kind !== "diverged") return;
  const { newerHead } = match;
  if (newerHead === undefined || !predatesStart(replica, newerHead)) return;
  const author = await orUnreadable(readAuthor(reader, newerHead));
  const { historyId, generation } = keeper.document;
  if (author?.historyId !== historyId || author.generation !== generation) return;
  // A recovered copy and a recovered original can have the same generation.
  const row = readTimelineRow(replica);
  const number = typeof row === "string" ? 0 : row.writerEpoch;
  const own =
    number === 0 ? null : await orUnreadable(readRecord(reader, newerHead.header, number));
  if (own?.content.kind === "writer-epoch" && own.content.author.generation < generation) return;
  if (!(await stopLogOf(cluster.root, keeper.document))) return;
  const detail = `the backup has entries up to ${newerHead.content.lastIndex} that etcd lacks`;
  throw new StrongroomError("LOG_LOST", `${detail}, so etcd may have been restored`);
}

/**
 * @returns BACKUP_OF_RECOVERY if this node must stop; MACHINE_SUPERSEDED or BACKUP_SUPERSEDED if
 *   the log has been stopped; null if the recovery was a copy's, or took place in this etcd.
 * @throws LOG_UNREACHABLE, LOG_ACCESS_DENIED, NODE_STOPPING.
 */
export async function giveWayTo(
  replica: BackupReplica,
  { author, isAtOwnDestination }: Successor,
  when: "starting" | "serving",
): Promise<StrongroomError | null> {
  const { cluster, keeper, alarm, destination } = replica.node;
  if (cluster === null) return null;
  const { root } = cluster;
  if (lineageOf(await root.recovery.inspect(), replica.node) !== "same") return null;
  const answers = await askOthers(replica, timelineViewCall, when === "starting");
  const views = answers.map(({ answer }) => answer);
  if (views.includes("written")) return null;
  const by = describeAuthor(author);
  if (!isAtOwnDestination || views.includes("intact"))
    return new StrongroomError("BACKUP_OF_RECOVERY", `${destination?.url} was written by ${by}`);
  if (!(await stopLogOf(root, keeper.document))) return null;
  const code = cluster.machine === undefined ? "BACKUP_SUPERSEDED" : "MACHINE_SUPERSEDED";
  const error = new StrongroomError(code, `the backup has been continued by ${by}`);
  alarm("superseded", error, error.explain());
  return error;
}
