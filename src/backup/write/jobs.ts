/**
 * The background jobs of the backup. They run while this node leads, and share one alarm. They are
 * added in order from cause to effect, because the alarm and the status name the first that fails.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { JobRunner } from "../../base/job.ts";
import type { Random } from "../../base/ports.ts";
import { exponentialBackoff } from "../../base/retry.ts";
import type { BackupJobs } from "./context.ts";
import type { LeaderBackup } from "./leader-backup.ts";

/** Single requests to an object store fail now and then, which is not worth an alarm. */
const reporting = { alarm: "backup-failed", graceMs: 1500 } as const;
/** A backup that lags by more than this is reported even if no upload fails. */
const lagMsMax = 4000;
/** While a backup catches up, each of its records is late. */
const searchMs = 10_000;
const attemptBackoff = exponentialBackoff(100, 2000);
/** Every attempt to take a base leaves a writer epoch behind, so the delay grows to minutes. */
const baseBackoff = exponentialBackoff(1000, 300_000);
const kekBackoff = exponentialBackoff(1000, 10_000);
const maintenanceBackoff = exponentialBackoff(500, 300_000);

/** @param leader - Returns the backup of the current leadership; null on any other node. */
export function addBackupJobs(
  runner: JobRunner,
  random: Random,
  leader: () => LeaderBackup | null,
): BackupJobs {
  const leadership = () => leader()?.scope.signal ?? null;
  const upload = () => leader()?.upload?.chain.scope.signal ?? null;
  const timeline = () => leader()?.known?.scope.signal ?? null;
  // The jitter keeps two clones from taking the writer epoch from each other forever.
  const backoff = (count: number) => attemptBackoff(count) * (1 + random.public(1)[0] / 256);
  const entries = runner.add("backup-entries", leadership, { ...reporting, backoff }, async () =>
    leader()?.runUploadAttempt(),
  );
  const base = runner.add(
    "backup-base",
    upload,
    { ...reporting, backoff: baseBackoff, isDue: () => leader()?.isBaseDue === true },
    async () => leader()?.takeBases(),
  );
  const lag = runner.add(
    "backup-lag",
    leadership,
    { ...reporting, backoff: 0, isDue: () => (leader()?.logRetention.lagMs ?? 0) > lagMsMax },
    () => Promise.reject(new StrongroomError("BACKUP_BEHIND")),
  );
  // A KEK's provider has already repeated its requests, so there is no grace period.
  const keks = runner.add(
    "backup-keks",
    timeline,
    {
      alarm: reporting.alarm,
      backoff: kekBackoff,
      isDue: () => leader()?.coverage.problem != null,
    },
    async () => leader()?.healKeys(),
  );
  const isDue = () => leader()?.known?.maintenance.isDue === true;
  const maintenance = runner.add(
    "backup-maintenance",
    timeline,
    { ...reporting, backoff: maintenanceBackoff, isDue },
    async () => leader()?.known?.maintenance.run(),
  );
  runner.add(
    "backup-other-groups",
    leadership,
    { isDue: () => leader()?.bases.others.isDue === true },
    async () => leader()?.bases.others.ask(),
  );
  runner.add(
    "backup-replacement",
    timeline,
    { everyMs: searchMs, isDue: () => leader()?.known?.timeline.silence != null },
    async () => leader()?.searchSilence(),
  );
  return { entries, base, lag, keks, maintenance };
}
