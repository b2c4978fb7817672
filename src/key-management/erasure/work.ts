/**
 * The jobs that drive erasure, which removes deleted data from the nodes and the backup and then
 * certifies that. This file is the entry point of the folder. See docs/operations/erasure.md.
 *
 * `operations.ts` accepts a request, and `marks.ts` replaces its prefixes with MACs. The leader
 * then takes the erasure through these states, with one job for each step:
 * - `deleting`: `deletion.ts` shares it with all groups, and `search.ts` deletes the matching keys.
 * - `confirming`: it waits until every group has finished and a base backup lists the erasure.
 * - `deleted`, `erasing`: when `schedule.ts` says so, `cycle.ts` re-encrypts all live data and
 *   retires the old keys. `node-steps.ts` does each node's share of that work, and
 *   `own-etcd.ts` cleans the files of the cluster's own etcd.
 * - `expiring`: `backups.ts` waits for the older backups to expire, and prunes them.
 * - `erased`: `certify.ts` has signed the group's statement.
 * Every node watches the deadline, because the leader may lack the setting, or there may be no
 * leader. `restored.ts` reapplies erasures after a restore.
 *
 * Lifetimes: erasures, searches and cycles are replicated rows, so they survive restarts and
 * failovers (see `replica/shared/erasure-rows.ts`). A job's run ends with the leadership, and keeps
 * nothing in memory that the next leader needs.
 *
 * Invariants:
 * - Every step is idempotent, and changes a row only if the row still has the expected content.
 * - No file, log line or message between nodes contains a prefix.
 * - No group searches before all groups have recorded the erasure.
 * - Keys are rotated only after every node has flushed its deletions.
 * - A certificate is issued only when no node and no backup holds data under the old keys.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import type { JobOptions, JobScope } from "../../base/job.ts";
import { exponentialBackoff } from "../../base/retry.ts";
import { definePeerCall } from "../../replica/peers/peer-call.ts";
import type { ErasureRow } from "../../replica/shared/erasure-rows.ts";
import type { KeyRequests } from "../requests.ts";
import { OldBackups } from "./backups.ts";
import { certify } from "./certify.ts";
import { beginCycle, continueCycle } from "./cycle.ts";
import { confirmDeletions, deleteKeys } from "./deletion.ts";
import type { ErasureReplica } from "./erasure-replica.ts";
import { cleanEtcd, isEtcdCleaningDue } from "./own-etcd.ts";
import { erasureStep } from "./peers.ts";
import { isCycleDue, nextCycleMs, retentionConflict } from "./schedule.ts";
import { summaryOf } from "./summary.ts";
import { changeRows } from "./writes.ts";

/** The grace period covers a change of leader. */
const blocking: JobOptions = {
  alarm: "erasure-blocked",
  graceMs: 5000,
  backoff: exponentialBackoff(100, 60_000, 1.2),
};
/** A follower gives the leader this much time to start a cycle on its own. */
const remindMs = 2000;

/** Asks the leader to start the cycle that follows the given one. */
export const remindCall = definePeerCall(
  "erasure.remind",
  erasureStep,
  async (replica: ErasureReplica, last: number) => {
    const { erasures } = replica;
    replica.state.requireLeader();
    const cycle = erasures.get("cycle");
    if ((cycle?.number ?? 0) !== last) return false;
    const unchanged = erasures.step("cycle", "", cycle, cycle);
    return changeRows(replica, unchanged, erasures.step("due", "", null, true));
  },
);

/** Adds the jobs and starts those that are due. `summary.ts` finds their problems by name. */
export function addErasureJobs(replica: ErasureReplica, requests: KeyRequests): void {
  const { erasures, jobs, state, machine } = replica;
  // The rows are consistent only between entries, and a later version may have written them.
  let isReadable = false;
  const summary = jobs.add(
    "erasure-summary",
    () => (state.isServing && replica.hasCaughtUp && !machine.midEntry ? state.service : null),
    blocking,
    async () => {
      isReadable = false;
      erasures.noteSummary(summaryOf(replica));
      isReadable = true;
    },
  );
  summary.tick();
  const canRead = (): boolean => isReadable && state.isServing && !machine.midEntry;
  addLeaderJobs(replica, requests, () =>
    canRead() && state.isRegisteredLeader ? state.leadership : null,
  );
  addDeadlineJobs(replica, () => (canRead() ? state.service : null));
}

function addLeaderJobs(replica: ErasureReplica, requests: KeyRequests, scope: JobScope): void {
  const { erasures, jobs } = replica;
  const backups = new OldBackups(replica);
  const add = (
    name: string,
    isDue: () => boolean,
    run: (progressed: () => void) => Promise<void>,
  ) => {
    const job = jobs.add(name, scope, { ...blocking, isDue }, (signal) =>
      run(() => {
        signal.throwIfAborted();
        job.progressed();
      }),
    );
    job.tick();
  };
  const has = (wanted: ErasureRow["state"]) => (): boolean =>
    erasures.list("erasure").some(({ state }) => state === wanted);
  const isCycleOpen = (): boolean => (erasures.get("cycle")?.step ?? "done") !== "done";
  const needsCycle = (): boolean => isCycleOpen() || isCycleDue(replica);
  const needsCertificate = (): boolean => erasures.all("ended").size > 0;
  add("erasure-deletion", has("deleting"), (progressed) => deleteKeys(replica, progressed));
  add("erasure-confirmation", has("confirming"), () => confirmDeletions(replica));
  // One job does both, so that two members of etcd are never defragmented at once.
  const hasWork = (): boolean => needsCycle() || isEtcdCleaningDue(replica);
  add("erasure-cycle", hasWork, async (progressed) => {
    const last = erasures.get("cycle")?.number ?? 0;
    if (!needsCycle()) return cleanEtcd(replica, { cycle: last, hurries: false }, progressed);
    if (!isCycleOpen()) await beginCycle(replica);
    await continueCycle(replica, requests, progressed);
  });
  add("erasure-certificate", needsCertificate, () => certify(replica, backups));
}

function addDeadlineJobs(replica: ErasureReplica, scope: JobScope): void {
  const { erasures, jobs, state, node } = replica;
  const mustRemind = (): boolean =>
    state.notLeader !== null &&
    state.haltedBy === null &&
    erasures.get("due") === null &&
    nextCycleMs(replica) + remindMs <= node.clock.nowMs();
  jobs.add("erasure-reminder", scope, { ...blocking, isDue: mustRemind }, () =>
    node.peers.atLeader(remindCall, erasures.get("cycle")?.number ?? 0),
  );
  const isLate = (): boolean => erasures.summary?.late === true;
  jobs.add("erasure-deadline", scope, { alarm: "erasure-late", isDue: isLate }, async () => {
    const { cycle, step } = summaryOf(replica);
    throw new StrongroomError("ERASE_BLOCKED", `cycle ${cycle}, step ${step}`);
  });
  const isDue = (): boolean => retentionConflict(replica) !== null;
  jobs.add("erasure-retention", scope, { alarm: "erasure-late", isDue }, async () => {
    const conflict = retentionConflict(replica);
    if (conflict !== null) throw conflict;
  });
}
