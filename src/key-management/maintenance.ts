/**
 * Background maintenance of the keys after startup. It reports mismatches between KEKs and wrapped
 * keys, checks the KEK services, finishes interrupted purges of retired keys and removed KEKs,
 * resumes re-encryption, rotates keys by policy, and erases deleted data.
 * @module
 */

import type { Replica } from "../replica/replica.ts";
import { addErasureJobs } from "./erasure/work.ts";
import { addFormatRewriteJob } from "./format-rewrite.ts";
import { addKekCheckJob, addKekRenewalJob, reportMismatch } from "./kek-watch.ts";
import { addPlaintextPurgeJob } from "./migration.ts";
import { addRotationJobs, parsePolicy } from "./policy.ts";
import { purgeRemovedWrappedKeys } from "./removed-wrapped-keys.ts";
import { KeyRequests } from "./requests.ts";
import { purgeRetiredKeys } from "./retirement.ts";

/** Adds the jobs to the replica, which runs them from now on. @throws KEY_POLICY_INVALID. */
export function startKeyMaintenance(replica: Replica): void {
  const { options } = replica.node;
  const { state } = replica;
  // A mistyped limit must fail the start, rather than a job.
  parsePolicy(options.rotateAfter ?? []);
  reportMismatch(replica);
  addRotationJobs(replica);
  if (replica.node.checksKeks) addKekCheckJob(replica);
  addKekRenewalJob(replica);
  if (state.haltedBy === null) replica.rewrites.resume();
  addPurgeJob(replica);
  addPlaintextPurgeJob(replica);
  const requests = new KeyRequests(replica);
  addFormatRewriteJob(requests);
  addErasureJobs(replica, requests);
}

/**
 * Completes interrupted purges at startup. After that it runs only on followers, once for each
 * change to the keyring, because the leader purges its own files as part of the key operation.
 */
function addPurgeJob(replica: Replica): void {
  const { control, state, jobs } = replica;
  let isStartup = state.haltedBy === null;
  let purgedIndex = isStartup ? -1 : control.keyringIndex;
  const isDue = (): boolean =>
    isStartup || (state.notLeader !== null && control.keyringIndex !== purgedIndex);
  // Only a follower repeats a failed purge, because a leader's deletes the log each time.
  const job = jobs.whileServing("key-purge", { alarm: "clearing", isDue }, async () => {
    isStartup = false;
    const { keyringIndex } = control;
    await purgeRetiredKeys(replica);
    await purgeRemovedWrappedKeys(replica);
    purgedIndex = keyringIndex;
  });
  job.tick();
}
