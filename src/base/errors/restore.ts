/**
 * Error codes for the commands that read a backup.
 * @module
 */
import type { ErrorRow } from "./row.ts";

const nothingWritten = "the backup is unchanged, and nothing was restored";

export const restoreErrors = {
  BACKUP_NOT_FOUND: {
    retryable: false,
    what: "the destination has no backup that can be restored",
    kept: nothingWritten,
    todo: "pass the same --backup value that the node uses, and check `strongroom backup list`",
  },
  BACKUP_TIMELINE_NEEDED: {
    retryable: false,
    what: "the destination has several timelines for the same group",
    kept: nothingWritten,
    todo: "use --timeline to choose one from `strongroom backup list`",
  },
  BACKUP_TIMELINE_UNUSED: {
    retryable: false,
    what: "the timeline belongs to a group that was no longer in the cluster at this point in time",
    kept: nothingWritten,
    todo: "choose an earlier --time, or a remaining group's timeline from `strongroom backup list`",
  },
  BACKUP_TIMELINE_UNKNOWN: {
    retryable: false,
    what: "the destination has no such timeline",
    kept: "nothing was changed",
    todo: "use an id from `strongroom backup list`",
  },
  BACKUP_TIMELINE_IN_USE: {
    retryable: false,
    what: "a node is writing to this timeline",
    kept: "nothing was deleted",
    todo:
      "check the id with `strongroom backup list`; a running database needs its backup, so use " +
      "`strongroom backup prune` to delete only the older part",
  },
  BACKUP_TIME_UNAVAILABLE: {
    retryable: false,
    what: "the backup does not cover this time or index",
    kept: nothingWritten,
    todo:
      "choose a time from `strongroom backup list`; a restore or an export without --time and " +
      "--before gets the newest state",
  },
  PAST_BUSY: {
    retryable: true,
    what: "this node is already reading earlier values for another request",
    kept: "nothing was read or changed",
    todo: "try again when that request has finished, or ask another node",
  },
  PAST_ERASURE_PENDING: {
    retryable: true,
    what: "earlier values cannot be read now, because an erasure may cover them",
    kept: "the read of the backup has stopped, and any keys that it had restored remain",
    todo:
      "try again once `strongroom erase status` shows the erasure as deleted; if keys were " +
      "being restored, repeat that erasure if it covers them",
  },
  PAST_RESTORE_INCOMPLETE: {
    retryable: true,
    what: "the restore of keys was interrupted",
    kept: "each key either has its earlier value or is unchanged",
    todo: "repeat the command; without --replace, it keeps the keys that it has already restored",
  },
  PAST_DISK_FULL: {
    retryable: false,
    what: "the data directory has no room for a temporary copy of the earlier state",
    kept: "nothing was read or changed",
    todo: "free some space, ask another node, or use `strongroom backup restore` elsewhere",
  },
  PAST_MEMORY_FULL: {
    retryable: false,
    what: "the node has too little free memory for a temporary copy of the earlier state",
    kept: "the replay has ended, the node keeps serving, and any keys that were restored remain",
    todo:
      "give the node more memory, or run `strongroom backup export --rdb FILE` on another " +
      "machine, and then `strongroom import FILE --merge`",
  },
  BACKUP_HEAD_HIDDEN: {
    retryable: false,
    what: "the backup is missing records that its node wrote",
    kept: nothingWritten,
    todo:
      "restore the objects from a copy or from older versions in the bucket, or omit --expect " +
      "to accept the older state",
  },
  BACKUP_SEVERAL_GROUPS: {
    retryable: false,
    what: "the backup belongs to a cluster with several groups",
    kept: nothingWritten,
    todo: "add --cluster, or merge the groups with `strongroom backup export` and `import`",
  },
  BACKUP_GROUPS_INCOMPLETE: {
    retryable: false,
    what: "the groups' backups do not form a consistent cluster at this point in time",
    kept: nothingWritten,
    todo:
      "choose another time or other timelines, or accept partial data with --partial and " +
      "--timeline",
  },
  RESTORE_FOREIGN_ERASURE: {
    retryable: false,
    what: "another timeline of the database may have erasures that the restored one lacks",
    kept: nothingWritten,
    todo:
      "if that timeline is a test copy, keep the keys with --ignore-erasures TIMELINE; if it is " +
      "the real database, leave them out with --apply-erasures TIMELINE",
  },
  RESTORE_TIMELINE_NEEDS_KEK: {
    retryable: false,
    what: "no given KEK opens another timeline, so it cannot be checked for erasures",
    kept: nothingWritten,
    todo:
      "if that timeline is older than this one or a test copy, add --ignore-erasures TIMELINE; " +
      "otherwise, also give a KEK that opens it",
  },
  RESTORE_KEK_REMOVED: {
    retryable: false,
    what: "the database has removed one of the given KEKs, which a restore would bring back",
    kept: nothingWritten,
    todo:
      "take it out of the settings, and repeat the command with a current KEK; if you need it " +
      "again, add it afterwards with `strongroom keys rewrap --add SPEC`",
  },
  RESTORE_PLAN_INVALID: {
    retryable: false,
    what: "the --plan file cannot be used",
    kept: nothingWritten,
    todo: "copy the file that the first restore wrote, or specify a new file to plan again",
  },
  RESTORE_DIFFERS: {
    retryable: false,
    what: "the result would differ from what was requested",
    kept: nothingWritten,
    todo:
      "restore the objects that `strongroom backup verify` reports, choose another time, or " +
      "accept the difference with --accept",
  },
  RESTORE_TARGET_NOT_EMPTY: {
    retryable: false,
    what: "the output path already exists, and a restore or export never overwrites anything",
    kept: "nothing was changed",
    todo: "specify a path that does not exist, or an empty directory for a restore",
  },
  RESTORE_TARGET_UNSAFE: {
    retryable: false,
    what: "the command's files would not be safe at this path, or would disturb a database",
    kept: "nothing was changed",
    todo: "specify a path in a directory that you own, outside the backup and the node's data",
  },
  RESTORE_WRITE_FAILED: {
    retryable: false,
    what: "the restored data cannot be written",
    kept: "the backup and a standby's data are intact, and unfinished files were removed",
    todo: "check the permissions and the free space at this path, and repeat the command",
  },
  RESTORE_INTERRUPTED: {
    retryable: true,
    what: "the command was stopped before it finished",
    kept: "no partial data directory or file was left behind, and a standby keeps its data",
    todo: "repeat the command",
  },
  RESTORE_SUSPENDED: {
    retryable: true,
    what: "the destination or a KEK became unavailable during the restore",
    kept: "the downloaded data is kept, and no node can start on the directory",
    todo: "fix the cause and repeat the command to resume, or delete the directory",
  },
  RESTORE_UNFINISHED: {
    retryable: false,
    what: "a restore into this directory has not finished",
    kept: "the backup is unchanged, and the incomplete data was not used",
    todo: "wait for `strongroom backup restore`, or run it again if it has stopped",
  },
  STANDBY_NOT_PROMOTED: {
    retryable: false,
    what: "the directory belongs to a standby",
    kept: "nothing was changed",
    todo:
      "continue it with `strongroom backup restore --follow`, or make it a database with " +
      "`strongroom backup restore --promote`",
  },
  STANDBY_RUNNING: {
    retryable: true,
    what: "a standby or its promotion is running in this directory",
    kept: "that process and its data were not affected",
    todo: "stop it with Ctrl-C or `systemctl stop strongroom-standby`, and repeat the command",
  },
  STANDBY_NOT_FOUND: {
    retryable: false,
    what: "the directory has no standby that this command can continue",
    kept: "nothing was changed",
    todo:
      "check --data-dir, and start a node if it has already been promoted; without a standby, " +
      "restore into a new directory with `strongroom backup restore`",
  },
  STANDBY_SEVERAL_GROUPS: {
    retryable: false,
    what: "a standby cannot follow a cluster with several groups",
    kept: "the backup is unchanged, and an existing standby keeps its last complete state",
    todo: "use an ordinary restore when you need the data: `strongroom backup restore --cluster`",
  },
  STANDBY_OTHER_DATABASE: {
    retryable: false,
    what: "the backup belongs to another database than the standby's",
    kept: "nothing was changed",
    todo: "check --backup and --timeline, or use a new --data-dir",
  },
  STANDBY_NEWER_TIMELINE: {
    retryable: false,
    what: "another timeline of the database has newer records than the standby's",
    kept: "the standby keeps its data",
    todo:
      "find out with `strongroom backup list` which one is the real database, and repeat the " +
      "command with its id as --timeline",
  },
  STANDBY_PROMOTION_REFUSED: {
    retryable: false,
    what: "the promotion could lose writes or undo an erasure",
    kept: "the standby is intact, and --follow continues it",
    todo: "remove the cause or accept it, as docs/operations/second-site.md describes",
  },
  STANDBY_KEK_REMOVED: {
    retryable: false,
    what: "the primary has removed a KEK that the standby is configured with",
    kept: "the standby keeps its data",
    todo: "replace it in the standby's settings with a current KEK, and repeat the command",
  },
  RESTORE_SETTINGS_DIFFER: {
    retryable: false,
    what: "the restored data differs from these startup options, and either may be outdated",
    kept: "the data and its settings are unchanged, and no client was admitted",
    todo:
      "start once with `--prefer-settings stored` to keep the restored values, or with " +
      "`--prefer-settings startup` if the configuration is newer or this is a test copy",
  },
  STANDBY_AHEAD: {
    retryable: false,
    what: "the standby has later log entries than the backup, which has lost its newest records",
    kept: "the standby keeps its data until the backup has passed it",
    todo:
      "if the primary has been rolled back too, promote the standby to keep those writes, or " +
      "start one in a new directory",
  },
  STANDBY_DIVERGED: {
    retryable: false,
    what: "the standby has applied a log entry that the database does not contain",
    kept: "the standby keeps its data until it has replaced it from a base backup",
    todo: "wait for that, and check the backup with `strongroom backup verify` if it fails",
  },
} as const satisfies Record<string, ErrorRow>;
