/**
 * Returns the cache's memory to the system after deletions, after FLUSHDB, and when its limit has
 * been lowered. It needs no writes to make progress, and yields to clients after each step. Hazard:
 * entries move and change their ids, so no step may run in the middle of a log entry.
 * @module
 */
import type { ReplicaParts } from "./parts.ts";
import type { NodeKeyCatalog } from "./records/key-catalog.ts";

/** Memory that a workload frees and uses again within this time is not released in between. */
const intervalMs = 500;

/** Adds the job, which runs on the leader and on followers. */
export function addCacheRelease(replica: ReplicaParts, catalog: NodeKeyCatalog): void {
  const { node, state, jobs, machine, databases, flusher, proposer } = replica;
  const { resident } = databases;
  const sweep = (): boolean => resident.eviction.sweep((keyspace) => databases.isLive(keyspace));
  const evict = (): boolean => {
    if (resident.bytes <= flusher.residentMax || proposer.keepsPages) return false;
    resident.evict(flusher.residentMax, databases.ids);
    return !resident.eviction.isStuck;
  };
  const shrink = (): boolean => resident.shrink((memory) => node.disk.releasePages(memory));
  jobs.whileServing("cache-release", { everyMs: intervalMs }, async (signal) => {
    for (const step of [sweep, evict, shrink])
      while (!signal.aborted && state.isRunning && !machine.midEntry && step())
        await node.scheduler.yieldNow();
    catalog.trim();
  });
}
