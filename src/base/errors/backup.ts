/**
 * Error codes of the objects of a backup, and of the node that writes them.
 * @module
 */
import type { ErrorRow } from "./row.ts";

export const backupErrors = {
  BACKUP_OBJECT_DAMAGED: {
    retryable: false,
    what: "an object of the backup was changed, cut off, or exchanged with another one",
    kept: "its content was not used, and times that do not need this object can be restored",
    todo:
      "put back the object from a copy or from an older version in the bucket, and find out who " +
      "can write to the destination",
  },
  BACKUP_OBJECT_MISSING: {
    retryable: false,
    what: "an object of the backup is missing",
    kept: "times that do not need this object can be restored",
    todo:
      "put back the object from a copy or from an older version in the bucket, and remove any " +
      "rule that expires the current objects of the destination",
  },
  BACKUP_AHEAD: {
    retryable: false,
    what: "the backup has writes that this data lacks, so the data is an old copy or was lost",
    kept: "the timelines at the destination were not changed",
    todo:
      "start on the right data directory, or get the newest data with `strongroom backup " +
      "restore`, or start once with --backup-new-timeline to go on with this data",
  },
  BACKUP_OF_ORIGINAL: {
    retryable: false,
    what: "this data is a copy, and its original is still writing the backup",
    kept: "the original and its timeline were not changed",
    todo: "start the copy without --backup, or once with --backup-new-timeline",
  },
  BACKUP_INCOMPLETE: {
    retryable: false,
    what: "the node stops before the backup has its last writes",
    kept: "the writes are in the log, and earlier times can be restored",
    todo:
      "keep the data directories and etcd: the next leader, or this node after its next start, " +
      "uploads the rest",
  },
  BACKUP_TIMELINE_LOST: {
    retryable: false,
    what: "the destination has lost the newest part of this database's timeline",
    kept: "the data is not affected, and the node begins a new timeline, at most once an hour",
    todo: "find out who has deleted or changed the objects, and check the destination's name",
  },
  BACKUP_CONFLICT: {
    retryable: true,
    what: "another node has written the next record of the timeline",
    kept: "no record was overwritten, and the node reads the newest one again",
    todo: "if this lasts, look for a second copy of the data that uses the same destination",
  },
  BACKUP_BEHIND: {
    retryable: true,
    what: "the backup is several seconds behind the writes",
    kept: "writes go on, and the log keeps the entries up to --backup-hold",
    todo: "check the speed of the destination and of the network",
  },
  BACKUP_HOLD_ENDED: {
    retryable: true,
    what: "the log no longer keeps the entries that the backup lacks",
    kept: "writes go on, and the times before the last upload can be restored",
    todo: "repair the destination: the node then continues with a new base",
  },
  BACKUP_GAP: {
    retryable: false,
    what: "the log has deleted entries before the backup got them",
    kept: "the times before the gap can be restored, and those from the next base on",
    todo: "raise --backup-hold if the destination is often down for so long",
  },
  BACKUP_BASE_WAITS: {
    retryable: true,
    what: "a base of the backup waits until the store has no wrapped copy of a retired key",
    kept: "the entries are still uploaded",
    todo: "repeat `strongroom keys retire`, which completes the purge or names its obstacle",
  },
  BACKUP_NEEDS_KEK: {
    retryable: false,
    what: "the backup may still need the KEK",
    kept: "the KEK was not removed",
    todo:
      "repair the destination, or run `strongroom backup rewrap` for the timeline; if another " +
      "database writes it, or if it may open only with the old KEK, add --ignore-backup",
  },
  BACKUP_NOT_CONFIGURED: {
    retryable: false,
    what: "the node writes no backup",
    kept: "nothing was changed",
    todo: "start every node of the group with --backup",
  },
} as const satisfies Record<string, ErrorRow>;
