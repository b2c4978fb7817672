/**
 * Error codes for the objects of a backup, and of the node that writes them.
 * @module
 */
import type { ErrorRow } from "./row.ts";

export const backupErrors = {
  BACKUP_OBJECT_DAMAGED: {
    retryable: false,
    what: "a backup object was modified, truncated or swapped with another",
    kept:
      "its content was not used, and points in time that do not depend on it can still be " +
      "restored",
    todo:
      "restore the object from a copy or from an older version in the bucket, and find out who " +
      "can write to the destination",
  },
  BACKUP_OBJECT_MISSING: {
    retryable: false,
    what: "a backup object is missing",
    kept: "points in time that do not depend on this object can still be restored",
    todo:
      "restore the object from a copy or from an older version in the bucket, and remove any " +
      "lifecycle rule that expires current objects at the destination",
  },
  BACKUP_OBJECT_ARCHIVED: {
    retryable: false,
    what: "a backup object has been moved to an archive, from which it cannot be read",
    kept: "points in time that do not depend on this object can still be restored",
    todo:
      "remove the lifecycle rule that archives objects at the destination; to use this object, " +
      "first retrieve it with the service's own tools",
  },
  BACKUP_AHEAD: {
    retryable: false,
    what:
      "the backup contains writes that this data lacks, so the data is an old copy or has lost " +
      "writes",
    kept: "the timelines at the destination were not changed",
    todo:
      "start with the correct data directory, recover the newest data with `strongroom backup " +
      "restore`, or start once with --backup-new-timeline to continue with this data",
  },
  BACKUP_OF_ORIGINAL: {
    retryable: false,
    what: "this data is a copy, and the original is still writing to the backup",
    kept: "the original and its timeline were not changed",
    todo: "start the copy without --backup, or once with --backup-new-timeline",
  },
  BACKUP_OF_RECOVERY: {
    retryable: false,
    what: "this node's backup destination shows a recovery of its group, or a drill",
    kept: "only this node refuses to serve, and its data, the log and the backup are unchanged",
    todo:
      "if it was a drill, correct --backup or the mount and start again, or start once with " +
      "--backup-new-timeline to use this destination; if it was real, stop all of the old " +
      "machines, and let them join the recovered cluster",
  },
  BACKUP_REPLACED: {
    retryable: false,
    what:
      "this database was restored or promoted elsewhere while it was down, and that database may " +
      "have replaced it, or may be a test copy",
    kept: "this node has served nothing, and its data and the backup are unchanged",
    todo:
      "if the other database has replaced this one, keep this one stopped, and see " +
      "docs/operations/second-site.md; if it is a test copy, start once with " +
      "--backup-new-timeline, in a cluster on every node",
  },
  BACKUP_INCOMPLETE: {
    retryable: false,
    what: "the node is stopping before its last writes have reached the backup",
    kept: "the writes are in the log, and earlier points in time can be restored",
    todo:
      "keep the data directories and etcd: the next leader, or this node after its next start, " +
      "will upload the rest",
  },
  BACKUP_SUPERSEDED: {
    retryable: false,
    what: "this group has been recovered in another etcd, so its log in this etcd has been stopped",
    kept: "the nodes keep their data, but the recovered group lacks any later writes",
    todo:
      "start these nodes with the etcd of the recovered group; if that group was only a copy, " +
      "stop it and run `strongroom cluster recover --nodes N --ignore-backup` here",
  },
  BACKUP_TIMELINE_LOST: {
    retryable: false,
    what: "the destination has lost the newest part of this database's timeline",
    kept: "the data is not affected, and the node starts a new timeline (at most once an hour)",
    todo:
      "find out who deleted or changed the objects, and check the destination's name; in a " +
      "cluster, check that all machines share the directory",
  },
  BACKUP_NOT_SHARED: {
    retryable: true,
    what: "the backup destination is not shared by all nodes",
    kept: "the data is not affected, but no single destination will hold a complete backup",
    todo: "mount the same network directory on every machine, or give all nodes the same bucket",
  },
  BACKUP_ELSEWHERE: {
    retryable: true,
    what: "the group's backup is at the destination of another node, and not at this node's",
    kept: "the data is not affected, and this node leaves the leadership to a node with the backup",
    todo:
      "compare --backup, its credentials and its volume on all machines, and correct those that " +
      "are wrong; to move the backup, give all nodes the new destination",
  },
  BACKUP_NOT_RESTORABLE: {
    retryable: true,
    what: "the timelines at the destination do not add up to a backup of the whole cluster",
    kept: "the data is not affected, and this group's own backup continues",
    todo: "give the nodes of all groups the same --backup, and run `strongroom backup verify`",
  },
  BACKUP_CONFLICT: {
    retryable: true,
    what: "another node has written the next record of the timeline",
    kept: "no record was overwritten, and the node will reread the newest one",
    todo: "if this persists, look for a second copy of the data that uses the same destination",
  },
  BACKUP_BEHIND: {
    retryable: true,
    what: "the backup is several seconds behind the writes",
    kept: "writes continue, and the log retains entries up to the --backup-hold limit",
    todo: "check the throughput of the destination and the network",
  },
  BACKUP_KEY_POSTPONED: {
    retryable: true,
    what: "the backup keeps its current key and is not pruned, because a KEK does not work",
    kept: "writes are still uploaded, and that KEK will be able to open them",
    todo:
      "repair the KEK, or remove it with `strongroom keys rewrap --remove KEK-ID`; a restart, a " +
      "failover, an erasure or the end of --backup-keep starts a key without it",
  },
  BACKUP_KEY_DEGRADED: {
    retryable: true,
    what: "a KEK cannot open the newest part of the backup, so a site with only that KEK lacks it",
    kept: "writes are still uploaded, and the other KEKs open them",
    todo:
      "repair or configure the KEK, and the node completes the backup; if a rotation has " +
      "excluded it, run `strongroom keys rewrap --add SPEC`; if it is gone, run " +
      "`strongroom keys rewrap --remove KEK-ID`",
  },
  BACKUP_HOLD_ENDED: {
    retryable: true,
    what: "the log no longer retains the entries that have not been backed up",
    kept: "writes continue, and any point in time before the last upload can be restored",
    todo: "repair the destination; the node will then continue with a new base backup",
  },
  BACKUP_GAP: {
    retryable: false,
    what: "log entries were deleted before they could be backed up",
    kept: "points in time before the gap, and from the next base backup onward, can be restored",
    todo: "raise --backup-hold if outages of this length are common at the destination",
  },
  BACKUP_BASE_WAITS: {
    retryable: true,
    what:
      "the base backup is waiting for the wrapped copies of a retired key to be purged from the " +
      "store",
    kept: "log entries are still being uploaded",
    todo:
      "repeat `strongroom keys retire`, which completes the purge or reports what " +
      "is blocking it",
  },
  BACKUP_NEEDS_KEK: {
    retryable: false,
    what: "the backup may still need the KEK",
    kept: "the KEK was not removed",
    todo:
      "repair the destination, or run `strongroom backup rewrap TIMELINE`; if another database " +
      "writes it, if it is permanently gone, or if it only needs to open with the old KEK, " +
      "add --ignore-backup",
  },
  BACKUP_NOT_CONFIGURED: {
    retryable: false,
    what: "backups are not enabled on this node",
    kept: "nothing was changed",
    todo: "start every node of the group with --backup",
  },
} as const satisfies Record<string, ErrorRow>;
