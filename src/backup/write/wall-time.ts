/**
 * Converts machine time to the operator's wall clock time, which a backup uses. Hazard: after a
 * failover, a cluster's entry times run ahead if another node's clock did, so that no expired key
 * comes back. Point-in-time recovery would then miss the writes from those seconds.
 * @module
 */
import type { BackupReplica } from "../backup-replica.ts";

/** A wall clock that is further behind has been set back, and would put the times out of order. */
const aheadMsMax = 60_000;

/** @param machineMs - The state machine's current time, or an earlier one. */
export function wallTimeOf({ cluster, node }: BackupReplica, machineMs: number): number {
  if (cluster === null) return machineMs;
  return Math.min(machineMs, Math.max(node.clock.nowMs(), machineMs - aheadMsMax));
}

/** The time at which this node was started, by its present clock. */
export function startTimeOf({ node: { clock, startedMs } }: BackupReplica): number {
  return clock.nowMs() - (clock.monotonicMs() - startedMs);
}
