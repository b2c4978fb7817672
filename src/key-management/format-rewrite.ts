/**
 * Rewrites the files that an upgrade has left in an old format. The job looks only at the keyring
 * and the files, so it also continues after a restart, a snapshot or a restore.
 * @module
 */
import { requestBytes } from "../formats/codec/stamp.ts";
import { usageOf } from "../replica/keystate/key-usage.ts";
import { oldFormatKeys, opaqueSince } from "../replica/keystate/old-format.ts";
import type { Replica } from "../replica/replica.ts";
import { uploadProblem } from "./erasure/backups.ts";
import { rewriteBytesPerSecond } from "./erasure/schedule.ts";
import { rewriting } from "./operations.ts";
import type { KeyRequests } from "./requests.ts";

/** Half of the time for which a rewrite waits for uploads before it deletes the log. */
const backupLagMsMax = 5000;

/** Deleting the log would leave a gap in a backup that is failing, slow or catching up. */
function mayDeleteLog(replica: Replica): boolean {
  // A shared log is truncated once all nodes have it. Before that, one would need a snapshot.
  if (replica.cluster !== null) return false;
  const backup = replica.backup?.status();
  if (backup === undefined) return true;
  if (uploadProblem(replica) !== null) return false;
  return backup.shippedIndex >= opaqueSince(replica.control) && backup.lagMs <= backupLagMsMax;
}

/**
 * Adds the job that starts a rewrite for each key with files in an old format on this node, once
 * the leader has rotated it (policy.ts). It respects a rewrite that an operator has stopped.
 */
export function addFormatRewriteJob(requests: KeyRequests): void {
  const { replica } = requests;
  const { jobs, rewrites, storageKeys, node } = replica;
  jobs.whileServing("format-rewrite", { everyMs: 1000, alarm: "rewrite-failed" }, async () => {
    if (!storageKeys.isRegistered(storageKeys.needed)) return;
    for (const { id, purpose, state } of oldFormatKeys(replica)) {
      if (state === "active" || (rewrites.info(id)?.state ?? "done") !== "done") continue;
      if (purpose === "log" && !mayDeleteLog(replica)) continue;
      // Only the links of a transfer are left, which end with it.
      if (purpose === "storage" && usageOf(replica, id).storeSegments === 0) continue;
      const request = node.random.public(requestBytes).toString("hex");
      await rewriting(requests).startRewrite(request, id, rewriteBytesPerSecond);
    }
  });
}
