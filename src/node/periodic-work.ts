/**
 * Starts the background services of a serving node, and runs its main timer. Each tick drives the
 * membership, the replica's maintenance, the backup and the background jobs, in this order.
 * @module
 */

import { readTimelineRow } from "../backup/timeline-row.ts";
import { addPlacementJob } from "../backup/write/placement.ts";
import { BackupWriter } from "../backup/write/writer.ts";
import type { Membership } from "../cluster/membership.ts";
import { listedErasures } from "../key-management/erasure/backups.ts";
import { startKeyMaintenance } from "../key-management/maintenance.ts";
import { RedisReplicaService } from "../redis-replicas/service.ts";
import { addPoliciesJob } from "../replica/policies.ts";
import type { Replica } from "../replica/replica.ts";
import { prepareScripts } from "../replica/scripts.ts";
import type { Close } from "./checks.ts";
import { addSoleGroupJob } from "./sole-group.ts";
import { watchWork } from "./watched-work.ts";

/** Interval between the ticks of a serving node, in milliseconds. */
const tickMs = 100;

/** @returns a check that raises the alarm once for each path whose volume stops responding. */
function volumeCheck({ node }: Replica): () => void {
  let reported: readonly string[] = [];
  return () => {
    const { stalled } = node.volumes;
    for (const path of stalled) if (!reported.includes(path)) node.alarm("volume-stalled", path);
    reported = stalled;
  };
}

/** Starts the periodic work of a serving node. @returns a function that stops it. */
export function beginServing(replica: Replica, membership: Membership | null): Close {
  const { destination } = replica.node;
  const unwatch = watchWork(replica.node);
  // A member has been serving since it began to follow the log.
  if (membership === null) replica.role.serve();
  const erasures = (): Buffer[] => listedErasures(replica);
  const backup = destination === null ? null : new BackupWriter(replica, destination, erasures);
  if (backup !== null) replica.attachBackup(backup);
  if (backup === null && typeof readTimelineRow(replica) === "object")
    replica.node.alarm("backup-missing", "the old backup is unchanged; --backup continues it");
  const redisReplicas = new RedisReplicaService(replica);
  replica.attachRedisReplicas(redisReplicas);
  prepareScripts(replica).catch(replica.crashed);
  startKeyMaintenance(replica);
  addPoliciesJob(replica);
  addSoleGroupJob(replica);
  addPlacementJob(replica);
  const checkVolumes = volumeCheck(replica);
  const tick = (): void => {
    membership?.tick();
    replica.maintenance.tick();
    backup?.tick();
    replica.jobs.tick();
    checkVolumes();
  };
  const timer = setInterval(() => replica.guarded(tick), tickMs);
  timer.unref();
  return async () => {
    unwatch();
    // The final uploads need the timer, even if nothing else keeps the process alive.
    timer.ref();
    await redisReplicas.close();
    await backup?.stop();
    clearInterval(timer);
  };
}
