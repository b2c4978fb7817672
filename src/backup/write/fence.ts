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
 * See docs/decisions/0550-copies-and-successors.md.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { stopLogOf } from "../../cluster/directory-guard.ts";
import { lineageOf } from "../../cluster/recovery/log-match.ts";
import { withinAnswer } from "../../platform/objects/objects.ts";
import { definePeerCall } from "../../replica/api/peer-call.ts";
import { liveOthers } from "../../storage/log/cluster-log.ts";
import type { BackupReplica } from "../backup-replica.ts";
import { describeAuthor } from "../read/authorship.ts";
import { readTimelineRow } from "../timeline-row.ts";
import { type Successor, successorIn } from "./successor.ts";
import { readHead } from "./writer-epochs.ts";

const viewMsMax = 5000;
const pollMs = 200;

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

/** The node that has the failure reports it through its own jobs. */
function orNull(error: unknown): null {
  if (!isStrongroomError(error)) throw error;
  return null;
}

export const timelineViewCall = definePeerCall(
  "timeline-view",
  { idempotent: true, timeoutMs: 3 * viewMsMax },
  async (replica: BackupReplica): Promise<TimelineView> => {
    if (replica.machine.midEntry || !replica.hasCaughtUp || replica.state.isStopping)
      throw new StrongroomError("PEER_BEHIND", "it is not following the log");
    return (await viewOf(replica).catch(orNull)) ?? "no-objection";
  },
);

/** Nodes that start together need a moment until they can answer each other. */
async function viewsOfOthers({ node, cluster: log }: BackupReplica, isStarting: boolean) {
  const { clock, peers, scheduler } = node;
  const endMs = clock.monotonicMs() + viewMsMax;
  const mayWait = isStarting && ((await node.cluster?.root.nodes())?.length ?? 0) > 1;
  // A serving leader acknowledges writes for as long as it waits.
  const options = isStarting ? {} : { timeoutMs: viewMsMax / 2 };
  for (;;) {
    const asked = (log === null ? [] : liveOthers(log)).map((member) =>
      peers.atNode(member, timelineViewCall, undefined, options).catch(orNull),
    );
    const views = await Promise.all(asked);
    const isComplete = views.length > 0 && !views.includes(null);
    if (isComplete || !mayWait || clock.monotonicMs() >= endMs) return views;
    if (node.stopping()) throw new StrongroomError("NODE_STOPPING");
    await scheduler.delay(pollMs);
  }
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
  const views = await viewsOfOthers(replica, when === "starting");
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
