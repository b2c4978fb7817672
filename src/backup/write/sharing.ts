/**
 * Checks that the nodes of a cluster share their backup destination. Hazard: the same path can be a
 * different directory on each machine. Every failover would then start a new timeline, and no
 * directory would hold a complete backup. A follower therefore looks for the newest record of its
 * leader, and a leader for that of another group.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Job, JobOptions } from "../../base/job.ts";
import { recordName } from "../../formats/backup/names.ts";
import { recordDigest } from "../../formats/backup/record.ts";
import type { ObjectStore } from "../../platform/objects/objects.ts";
import { statusCall } from "../../replica/status.ts";
import type { BackupReplica } from "../backup-replica.ts";
import { groupOf } from "./start.ts";

const options: JobOptions = {
  everyMs: 2000,
  backoff: 2000,
  graceMs: 3000,
  alarm: "backup-not-shared",
};
/** The pause after a successful check, because an object store charges for each request. */
const confirmedMs = 30_000;

/** The group whose leader this node compares itself with, if there is one. */
function referenceGroup({ node }: BackupReplica): number | undefined {
  const own = groupOf(node);
  if (!node.peers.leads()) return own;
  return node.cluster?.groups?.all.findLast(({ group }) => group < own)?.group;
}

/**
 * @returns false if that leader has no working backup, which has its own alarm.
 * @throws BACKUP_NOT_SHARED, DESTINATION_*.
 */
async function check(replica: BackupReplica, objects: ObjectStore, signal: AbortSignal) {
  const group = referenceGroup(replica);
  if (group === undefined) return false;
  const asking = replica.node.peers.atGroup(group, statusCall, null, { waitMs: 0, signal });
  const status = await asking.catch((error) => {
    if (!isStrongroomError(error)) throw error;
    return null;
  });
  const backup = status?.backup;
  if (backup === undefined || backup.head === "" || backup.problem !== "") return false;
  const name = recordName({ group, timeline: backup.timeline }, Number.parseInt(backup.head, 10));
  const record = await objects.get(name, { signal });
  // In a copy of the destination, a clone may have written a record with the same number.
  const digest = record && recordDigest(replica.node.primitives, record).toString("hex");
  if (backup.head.endsWith(`:${digest}`)) return true;
  const detail = `${objects.url} lacks what node ${status?.nodeId} has written`;
  throw new StrongroomError("BACKUP_NOT_SHARED", detail);
}

export function addSharingCheck(replica: BackupReplica, objects: ObjectStore): Job {
  const { clock, cluster } = replica.node;
  let dueMs = Number.NEGATIVE_INFINITY;
  const isDue = (): boolean => cluster !== null && clock.monotonicMs() >= dueMs;
  return replica.jobs.whileServing("backup-sharing", { ...options, isDue }, async (signal) => {
    if (await check(replica, objects, signal)) dueMs = clock.monotonicMs() + confirmedMs;
  });
}
