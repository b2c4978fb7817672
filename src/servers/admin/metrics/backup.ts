/**
 * Metrics of the continuous backup. A node without one has none of them. Only the leader writes the
 * backup, so the other nodes have only its counters and their drills.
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
    "Age of the oldest write that a restore would lack",
    ({ lagMs }) => lagMs / 1000,
  ),
  ofLeader("failing", "1 while uploads, bases or pruning fail", ({ problem }) =>
    Number(problem !== ""),
  ),
  ofLeader(
    "oldest_timestamp_seconds",
    "The first time that can be restored; 0: none",
    ({ oldestMs }) => oldestMs / 1000,
  ),
  ofLeader(
    "base_timestamp_seconds",
    "Time of the newest base; 0: none",
    ({ baseMs }) => baseMs / 1000,
  ),
  ofLeader(
    "base_left_bytes",
    "Bytes that the present base still has to upload",
    ({ baseBytesLeft }) => baseBytesLeft,
  ),
  ofLeader(
    "held_bytes",
    "Log and deleted segments that the node keeps only for the backup",
    ({ heldBytes }) => heldBytes,
  ),
  gauge(
    "strongroom_backup_drill_timestamp_seconds",
    "Time of the last successful restore drill on this machine; 0: none",
    ({ node: { status } }) =>
      status.backup === undefined ? [] : [sample({}, status.backup.drillMs / 1000)],
  ),
  total("uploaded_bytes", "Bytes uploaded to the destination", (backup) => backup.uploadedBytes),
  total("failures", "Failed attempts to reach the destination", ({ failures }) => failures),
  total("gaps", "Periods that the backup cannot restore, because the log had gone", (b) => b.gaps),
];
