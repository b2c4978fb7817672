/**
 * Recovers a member that has halted at a log entry. The member reopens its group, and `EntryGuard`
 * decides whether to drop the entry, follow a verdict, copy the leader's data or try again. Between
 * attempts the member stays halted, so that an operator can skip the entry.
 * @module
 */
import { leaderHasApplied } from "../replica/api/ask-positions.ts";
import type { Replica } from "../replica/replica.ts";
import type { ClusterLog } from "../storage/log/cluster-log.ts";

const pollMs = 500;
/** If no leader has advanced past the entry within this time, the member retries it. */
const haltMsMax = 30_000;

export function addEntryRepairJob(replica: Replica, log: ClusterLog): void {
  const { applier, entryGuard, state, jobs, node } = replica;
  const isDue = (): boolean => entryGuard.remedy !== null && state.haltedBy !== null;
  jobs.whileServing("entry-repair", { isDue }, async (signal) => {
    const endMs = node.clock.monotonicMs() + (entryGuard.remedy === "peer" ? haltMsMax : 0);
    const isOver = (): boolean => signal.aborted || node.stopping();
    while (!isOver() && !log.isLost && node.clock.monotonicMs() < endMs) {
      if (await leaderHasApplied(replica, applier.haltedAt)) break;
      await node.scheduler.delay(pollMs);
    }
    if (!isOver()) await replica.clusterRole.reopen();
  });
}
