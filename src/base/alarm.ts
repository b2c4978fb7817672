/**
 * Alarms: events that an operator should know about. The node counts and logs each of them.
 * @module
 */

/** Every alarm, with its log message. The line also has the `detail` of the occurrence. */
export const alarmMessages = {
  "backup-damaged": "the backup has a missing or corrupted object; see docs/operations/backup.md",
  "backup-failed": "the backup is not making progress; writes continue, and the node will retry",
  "backup-gap":
    "the backup is missing some writes; it will be complete again after the next base backup",
  "backup-hold-ended":
    "the log no longer retains entries for the backup, which may end up with a gap",
  "backup-missing": "the database had a backup, but this node was started without one",
  "backup-new-timeline": "the backup does not match this data; the node is starting a new timeline",
  "backup-not-shared": "this node cannot read the backup that another node is writing",
  "backup-unreadable": "the backup destination refuses reads, so lost objects would go unnoticed",
  clearing: "removed keys could not be purged from old files; the next start will retry",
  clock: "the system clock is too far from the last commit; writes are refused",
  "clock-outvoted": "this node's clock disagrees with the others, so the node uses theirs",
  "command-blocked": "a command has crashed the node repeatedly, and is now blocked for its user",
  "control-noop": "a key change had no effect",
  "control-refused": "a key change was refused",
  "data-dir-gone": "the data directory was removed; the node is starting with an empty one",
  "directory-conflict": "the directory contradicts this node's view of the cluster",
  "directory-unreachable":
    "the directory is not responding; this group continues, but learns nothing about the others",
  "disk-full": "the disk is full; the node is waiting for free space",
  "document-refused":
    "the keyring document in etcd is missing or not authentic; the node ignores it",
  "entry-dropped":
    "dropped a log entry that could not be applied; no client had received a reply for it",
  "entry-failed": "the node could not apply a log entry",
  "entry-skipped": "skipped a log entry at an operator's request; its writes are lost",
  "erasure-blocked": "an erasure cannot continue; the node will retry",
  "erasure-late": "erasure is behind schedule and may miss --erase-within",
  "etcd-refuses": "etcd refuses requests that this node needs; see docs/operations/etcd.md",
  "flush-failed": "changes could not be flushed to the store; they are safe in the log",
  "group-setup-waits": "this new group cannot copy the cluster's users yet, and admits no clients",
  "founding-waits": "etcd has no database for this node; the node is waiting",
  halted: "the node stopped applying the log",
  "history-forked":
    "the node has data that is missing from the cluster's history; it is keeping the data and " +
    "waiting",
  "index-memory": "the node is running out of memory for its key index",
  "job-suspended": "a background job has crashed the node twice, and does not run on this node",
  "kek-broken": "a configured KEK cannot be used",
  "kek-not-configured": "a KEK that wraps data keys is not configured",
  "kek-unavailable": "a KEK is not responding; the node will retry",
  "kek-renewal-failed": "the token for a KEK could not be renewed; the next start may fail",
  "kek-unhealthy": "a KEK health check failed",
  "kek-wraps-missing": "a configured KEK cannot open all data keys",
  "member-file-failed": "the member file could not be updated; the node will retry",
  "keyring-not-published": "new nodes cannot join the cluster with the newest keys yet",
  "leader-unreachable": "no follower can reach this node, so it is handing over leadership",
  "leadership-failed": "the node could not take over, and is leaving leadership to another node",
  "left-behind": "the node has fallen too far behind, and is copying the data from another node",
  "life-refused": "etcd contains a liveness record that is not authentic; the node ignores it",
  "lock-soon": "no KEK can open the data keys; the node will stop when --lock-without-kek expires",
  locked: "no KEK has been able to open the data keys for too long; the node is stopping",
  "log-continued": "the cluster's log continues from this node's data",
  "log-end-discarded":
    "the last write in the log is incomplete or corrupted, and was discarded; unless the crash " +
    "has interrupted it, acknowledged writes may be lost, so check the disk",
  "log-entry-corrupted":
    "a member of etcd returned a corrupted log entry, so the node used another member's copy; " +
    "see docs/operations/corruption.md",
  "log-truncate": "old log files could not be deleted; the next flush will retry",
  "mixed-versions": "a node runs an incompatible version; stop it, and upgrade it",
  "observer-failed":
    "a reply, event or statistic was lost because of a bug; the data is not affected",
  "pages-lost": "the disk space of a deleted collection could not be freed",
  "position-unrecorded":
    "the state directory cannot be updated, so a rollback of the newest writes would go unnoticed",
  "progress-unrecorded":
    "the progress or activity file is unusable, so the node cannot stop work that crashes it",
  "record-damaged": "a stored record is corrupted",
  "recovery-needed":
    "the cluster's log is lost or closed; the node is waiting for `cluster recover`",
  "redis-replica-dropped": "a Redis replica was disconnected, and is not receiving changes",
  "registration-waits":
    "the node cannot register with the leader, and will not write to its disk until it can",
  "rejoin-failed": "the node could not copy the data from another node; it will retry",
  "restart-needed": "restart the node to skip the log entry",
  resync:
    "the node is reloading its data, or copying it from another node, to get past a failed entry",
  "rewrite-damaged": "a key rewrite is paused because of corrupted segments",
  "rewrite-failed": "a rewrite cannot start, or remove its key's last files; the node will retry",
  "rotation-failed": "a key rotation failed",
  "scrub-failed": "the scrubber cannot read the store, or cannot record its position",
  "search-index-discarded": "a search index was discarded on this node, and its queries now fail",
  "search-index-suspended": "a search index is suspended on this node, and its queries fail",
  "search-indexing-failed": "documents cannot be read for a search index; the node will retry",
  "segment-set-aside": "a store segment cannot be compacted because it is corrupted or unreadable",
  "sidecar-passed-over": "encryption/keys.json cannot be used; rebuilding it from the store",
  "sidecar-rebuilt": "rebuilt encryption/keys.json, which was lost, outdated or corrupted",
  "snapshot-received": "received a snapshot from another node",
  "snapshot-waits": "the node needs a snapshot, but no other node can send one right now",
  "store-corrupted": "a file of the store is corrupted; see docs/operations/corruption.md",
  "store-repair-waits": "the corrupted store cannot be replaced yet, so the node keeps it",
  "store-repaired": "the store is no longer corrupted; check the disk, because it may be failing",
  "store-repairing": "the node is replacing its corrupted store with a copy from another node",
  superseded: "the backup shows that the cluster was recovered elsewhere; this one stops serving",
  "users-differ": "the groups have different ACL users",
  "work-crashed": "the node has restarted after a crash outside of a log entry; its data is safe",
};

export type AlarmEvent = keyof typeof alarmMessages;

/**
 * Raises an alarm.
 * @param cause - The error, or a description if there is no error object.
 * @param detail - The log message. Defaults to the error's message.
 */
export type Alarm = (event: AlarmEvent, cause: Error | string, detail?: string) => void;

/**
 * Receives every alarm that a node raises, with its log message and the underlying error, if any.
 */
export type AlarmListener = (event: AlarmEvent, detail: string, error: Error | null) => void;
