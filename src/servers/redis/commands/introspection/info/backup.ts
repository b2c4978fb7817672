/**
 * The continuous backup's fields in INFO persistence. The destination and error messages are
 * available only on the admin port.
 * @module
 */
import type { BackupStatus } from "../../../../../replica/api/backup-api.ts";
import type { Field } from "./memory.ts";

export function backupFields(backup: BackupStatus | undefined): Field[] {
  if (backup === undefined) return [["backup_enabled", 0]];
  return [
    ["backup_enabled", 1],
    ["backup_state", backup.state],
    ["backup_last_status", backup.problem === "" ? "ok" : "err"],
    ["backup_timeline", backup.timeline],
    ["backup_shipped_index", backup.shippedIndex],
    ["backup_lag_ms", backup.lagMs],
    ["backup_oldest_time", Math.ceil(backup.oldestMs / 1000)],
    ["backup_newest_time", Math.floor(backup.newestMs / 1000)],
    ["backup_last_base_time", Math.floor(backup.baseMs / 1000)],
    ["backup_held_bytes", backup.heldBytes],
    ["backup_uploaded_bytes", backup.uploadedBytes],
    ["backup_gaps", backup.gaps],
  ];
}
