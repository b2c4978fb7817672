/**
 * Metrics for the continuous backup, which are absent on a node without one. Only the leader writes
 * the backup, so the other nodes report only the counters and their own drills.
 * @module
 */
import type { BackupStatus } from "../../../replica/api/backup-api.ts";
import { counter, type Family, gauge, sample } from "./family.ts";

type Read = (backup: BackupStatus) => number;

function ofLeader(name: string, help: string, read: Read): Family {
  return gauge(`strongroom_backup_${name}`, help, ({ node: { status } }) =>
    status.backup === undefined || status.backup.state === "standby"
      ? []
      : [sample({}, read(status.backup))],
  );
}

function total(name: string, help: string, read: Read): Family {
  return counter(`strongroom_backup_${name}_total`, help, ({ node: { status } }) =>
    status.backup === undefined ? [] : [sample({}, read(status.backup))],
  );
}

export const backupFamilies: readonly Family[] = [
  ofLeader(
    "lag_seconds",
    "Age of the oldest write that is not yet in the backup",
    ({ lagMs }) => lagMs / 1000,
  ),
  ofLeader("failing", "1 while uploads, base backups or pruning are failing", ({ problem }) =>
    Number(problem !== ""),
  ),
  ofLeader(
    "oldest_timestamp_seconds",
    "Earliest time that can be restored; 0 if there is none",
    ({ oldestMs }) => oldestMs / 1000,
  ),
  ofLeader(
    "base_timestamp_seconds",
    "Time of the newest base backup; 0 if there is none",
    ({ baseMs }) => baseMs / 1000,
  ),
  ofLeader(
    "base_left_bytes",
    "Bytes that the current base backup still has to upload",
    ({ baseBytesLeft }) => baseBytesLeft,
  ),
  ofLeader(
    "held_bytes",
    "Log and deleted segments that the node keeps only for the backup",
    ({ heldBytes }) => heldBytes,
  ),
  gauge(
    "strongroom_backup_drill_timestamp_seconds",
    "Time of the last successful restore drill on this machine; 0 if there was none",
    ({ node: { status } }) =>
      status.backup === undefined ? [] : [sample({}, status.backup.drillMs / 1000)],
  ),
  total("uploaded_bytes", "Bytes uploaded to the destination", (backup) => backup.uploadedBytes),
  total("failures", "Failed attempts to reach the destination", ({ failures }) => failures),
  total(
    "gaps",
    "Periods that the backup cannot restore because the log was already truncated",
    (b) => b.gaps,
  ),
];
