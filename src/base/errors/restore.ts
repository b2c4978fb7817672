/**
 * Error codes of the commands that read a backup.
 * @module
 */
import type { ErrorRow } from "./row.ts";

const nothingWritten = "the backup is unchanged, and nothing was restored";

export const restoreErrors = {
  BACKUP_NOT_FOUND: {
    retryable: false,
    what: "the destination has no backup that can be restored",
    kept: nothingWritten,
    todo: "give --backup the same value as the node, and see `strongroom backup list`",
  },
  BACKUP_TIMELINE_NEEDED: {
    retryable: false,
    what: "the destination has several histories of one group",
    kept: nothingWritten,
    todo: "choose one of those in `strongroom backup list` with --timeline",
  },
  BACKUP_TIMELINE_UNKNOWN: {
    retryable: false,
    what: "the destination has no such timeline",
    kept: "nothing was changed",
    todo: "take an id from `strongroom backup list`",
  },
  BACKUP_TIMELINE_IN_USE: {
    retryable: false,
    what: "a node is writing this timeline",
    kept: "nothing was deleted",
    todo:
      "check the id with `strongroom backup list`: the backup of a running database must stay, " +
      "and `strongroom backup prune` deletes its older times",
  },
  BACKUP_TIME_UNAVAILABLE: {
    retryable: false,
    what: "the backup does not have the state at this time or index",
    kept: nothingWritten,
    todo:
      "choose a time from `strongroom backup list`, or leave out --time and --before to get the " +
      "newest state",
  },
  BACKUP_HEAD_HIDDEN: {
    retryable: false,
    what: "the backup lacks records that its node has written",
    kept: nothingWritten,
    todo:
      "put back the objects from a copy or from older versions in the bucket, or leave out " +
      "--expect to accept the older state",
  },
  BACKUP_SEVERAL_GROUPS: {
    retryable: false,
    what: "the backup is that of a cluster with several groups",
    kept: nothingWritten,
    todo: "add --cluster, or merge the groups with `strongroom backup export` and `import`",
  },
  BACKUP_GROUPS_INCOMPLETE: {
    retryable: false,
    what: "the backups of the groups do not make up one cluster at this time",
    kept: nothingWritten,
    todo:
      "choose another time or other timelines, or accept a part of the data with --partial and " +
      "--timeline",
  },
  RESTORE_FOREIGN_ERASURE: {
    retryable: false,
    what: "another timeline of the database has erasures that the restored one lacks",
    kept: nothingWritten,
    todo:
      "if that timeline is a test copy, keep the keys with --ignore-erasures TIMELINE; if it is " +
      "the real database, leave them out with --apply-erasures TIMELINE",
  },
  RESTORE_PLAN_INVALID: {
    retryable: false,
    what: "the file of --plan cannot be used",
    kept: nothingWritten,
    todo: "copy the file that the first restore has written, or name a new file to plan again",
  },
  RESTORE_DIFFERS: {
    retryable: false,
    what: "the result would differ from what was asked for",
    kept: nothingWritten,
    todo:
      "put back the objects that `strongroom backup verify` names, choose another time, or " +
      "accept the difference with --accept",
  },
  RESTORE_TARGET_NOT_EMPTY: {
    retryable: false,
    what: "a restore or an export never overwrites anything",
    kept: "nothing was changed",
    todo: "name a path that does not exist, or an empty directory for a restore",
  },
  RESTORE_TARGET_UNSAFE: {
    retryable: false,
    what: "somebody else could read or redirect the files that the command writes",
    kept: "nothing was changed",
    todo: "name a path in a directory of your own, outside the backup and the node's data",
  },
  RESTORE_WRITE_FAILED: {
    retryable: false,
    what: "the restored data cannot be written",
    kept: "the backup is unchanged, and the unfinished files were removed",
    todo: "check the permissions and the free space at this path, and repeat the command",
  },
  RESTORE_INTERRUPTED: {
    retryable: true,
    what: "the command was stopped before its end",
    kept: "no unfinished data directory or file is left",
    todo: "repeat the command",
  },
  RESTORE_SUSPENDED: {
    retryable: true,
    what: "the destination or a KEK became unavailable during the restore",
    kept: "the downloaded data is kept, and no node starts on the directory",
    todo: "repeat the command when the cause is gone, and it resumes; or delete the directory",
  },
  RESTORE_UNFINISHED: {
    retryable: false,
    what: "a restore into this directory has not ended",
    kept: "the backup is unchanged, and the incomplete data was not used",
    todo: "wait for `strongroom backup restore`, or run it again if it has stopped",
  },
} as const satisfies Record<string, ErrorRow>;
