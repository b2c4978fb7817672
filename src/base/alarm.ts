/**
 * The table of all alarms, which are the events that an operator should know about. The log,
 * `health`, the metrics and docs/alarms.md derive from it, and the alert rules select its
 * severities. An alarm's name is never changed. See "An alarm" in docs/development/recipes.md.
 * @module
 */

export interface AlarmRow {
  /**
   * `critical` means that clients are not served, or that data is lost or in danger. A `warning`
   * needs an operator, but not at night. `info` is for whatever also happens in ordinary
   * operation, such as a restart or a failover. Such an alarm is never active.
   */
  readonly severity: "critical" | "warning" | "info";
  /** The page of the console that shows the alarm. */
  readonly area: "service" | "encryption" | "backup";
  /**
   * What ends the alarm. In every case, it is also active while a job that raises it is stuck.
   * - `time`: ten minutes without another occurrence.
   * - `acknowledgement`: only an operator, not even a restart. This is for lost data.
   * - `wait`: the node serves again, or has stopped serving for another reason.
   * - `cause`: its job succeeds, or its check in `servers/admin/doctor/alarms.ts` passes.
   */
  readonly endedBy: "time" | "acknowledgement" | "wait" | "cause";
  /** What has happened. The log line also has the `detail` of the occurrence. */
  readonly message: string;
  readonly remedy: string;
}

const rows = {
  "alarms-unrecorded": {
    severity: "warning",
    area: "service",
    endedBy: "time",
    message:
      "alarms.json in the state directory is unusable, so a restart may hide an alarm about " +
      "lost data",
    remedy:
      "check the free space and the permissions of the state directory, and search the node's " +
      "log for earlier alarms",
  },
  "audit-lines-deleted": {
    severity: "warning",
    area: "service",
    endedBy: "time",
    message:
      "the audit log has deleted lines that are younger than 30 days, because it has filled its " +
      "share of the volume, or the volume is almost full",
    remedy:
      "look for a client that floods the log, give --audit-log a larger volume, and set " +
      "--audit-keep. If you forward the log, a short --audit-keep is enough",
  },
  "audit-rule-deleted": {
    severity: "warning",
    area: "service",
    endedBy: "acknowledgement",
    message: "an ACL command has ended an audit rule, so access to its keys is no longer recorded",
    remedy:
      "make your tool for ACL users leave the names that begin with audit: alone, and run " +
      "`strongroom audit add PATTERN` again. To end a rule on purpose, use `strongroom audit " +
      "remove PATTERN`",
  },
  "backup-damaged": {
    severity: "critical",
    area: "backup",
    endedBy: "acknowledgement",
    message: "the backup has a missing, archived or corrupted object",
    remedy:
      "run `strongroom backup verify`, remove any lifecycle rule that expires or archives " +
      "objects, and see docs/operations/backup.md",
  },
  "backup-failed": {
    severity: "warning",
    area: "backup",
    endedBy: "cause",
    message: "the backup is not making progress; writes continue, and the node will retry",
    remedy: "`strongroom status` shows the error; repair the destination, or the KEK that it names",
  },
  "backup-gap": {
    severity: "warning",
    area: "backup",
    endedBy: "acknowledgement",
    message:
      "the backup is missing some writes; it will be complete again after the next base backup",
    remedy:
      "unless a recovery has caused the gap, repair the destination, and consider a larger " +
      "--backup-hold",
  },
  "backup-hold-ended": {
    severity: "warning",
    area: "backup",
    endedBy: "time",
    message: "the log no longer retains entries for the backup, which may end up with a gap",
    remedy: "repair the destination, and consider a larger --backup-hold",
  },
  "backup-handed-over": {
    severity: "warning",
    area: "backup",
    endedBy: "time",
    message: "the leader cannot write the backup, so it is handing over to a node that can",
    remedy: "check this node's --backup, its credentials and its volume",
  },
  "backup-missing": {
    severity: "critical",
    area: "backup",
    endedBy: "cause",
    message: "the database had a backup, but this node was started without one",
    remedy: "restart the node with --backup, or with `--accept-risk no-backup` if this is intended",
  },
  "backup-new-timeline": {
    severity: "warning",
    area: "backup",
    endedBy: "time",
    message: "the backup does not match this data; the node is starting a new timeline",
    remedy:
      "verify the backup, and check for a cloned node or a lifecycle rule that expires objects",
  },
  "backup-not-shared": {
    severity: "warning",
    area: "backup",
    endedBy: "cause",
    message: "this node cannot read the backup that another node is writing",
    remedy: "mount the same network directory on every machine, or use a bucket",
  },
  "backup-replaced": {
    severity: "critical",
    area: "backup",
    endedBy: "acknowledgement",
    message: "a start was refused, because a restored copy may have replaced this database",
    remedy:
      "see docs/operations/second-site.md. A start that finds the copy stopped, or that has " +
      "--backup-new-timeline, ends this alarm",
  },
  "backup-restored-elsewhere": {
    severity: "warning",
    area: "backup",
    endedBy: "acknowledgement",
    message:
      "a restored copy began to run while this database did not write its backup, and may have " +
      "replaced it",
    remedy:
      "unless it is a test copy, stop this database, send its clients to the other one, and see " +
      "docs/operations/second-site.md",
  },
  "backup-unreadable": {
    severity: "warning",
    area: "backup",
    endedBy: "time",
    message: "the backup destination refuses reads, so lost objects would go unnoticed",
    remedy: "allow the node to list and read its objects",
  },
  "backup-waits": {
    severity: "warning",
    area: "backup",
    endedBy: "wait",
    message:
      "the node creates no database until its backup destination shows that none has been lost",
    remedy:
      "repair the destination; if the database is certainly new, you can instead start once with " +
      "--backup-new-timeline",
  },
  clearing: {
    severity: "warning",
    area: "encryption",
    endedBy: "cause",
    message: "removed keys could not be purged from old files; the next start will retry",
    remedy: "check the disk and the backup destination; `strongroom status` shows the error",
  },
  clock: {
    severity: "warning",
    area: "service",
    endedBy: "time",
    message: "the system clock is too far from the last commit; writes are refused",
    remedy: "correct the system clock, and see docs/operations/troubleshooting.md",
  },
  "clock-outvoted": {
    severity: "warning",
    area: "service",
    endedBy: "time",
    message: "this node's clock disagrees with the others, so the node uses theirs",
    remedy: "correct the system clock, because a second wrong clock could expire keys early",
  },
  "command-blocked": {
    severity: "warning",
    area: "service",
    endedBy: "time",
    message: "a command has crashed the node repeatedly, and is now blocked for its user",
    remedy:
      "find the user and the command in the node's log, and see docs/operations/troubleshooting.md",
  },
  "control-noop": {
    severity: "warning",
    area: "encryption",
    endedBy: "time",
    message: "a key change had no effect",
    remedy:
      "read the reason in the node's log, and report it, because no correct node sends such a " +
      "change",
  },
  "control-refused": {
    severity: "info",
    area: "encryption",
    endedBy: "time",
    message: "a key change was refused",
    remedy: "nothing has changed; whoever requested the change has received the error",
  },
  "data-dir-gone": {
    severity: "info",
    area: "service",
    endedBy: "time",
    message: "the data directory was removed; the node is starting with an empty one",
    remedy: "if you did not remove it, stop the node, and mount the missing volume",
  },
  "directory-conflict": {
    severity: "critical",
    area: "service",
    endedBy: "cause",
    message: "the directory etcd contradicts this node's view of the cluster",
    remedy:
      "run `strongroom cluster doctor`, stop the wrong nodes, and see " +
      "docs/operations/groups.md",
  },
  "directory-unreachable": {
    severity: "warning",
    area: "service",
    endedBy: "cause",
    message:
      "the directory etcd is not responding; this group continues, but learns nothing about " +
      "the others",
    remedy: "run `strongroom cluster doctor`, and see docs/operations/groups.md",
  },
  "disk-full": {
    severity: "warning",
    area: "service",
    endedBy: "cause",
    message: "the disk is full; the node is waiting for free space",
    remedy: "enlarge the disk, or delete keys or other files on it",
  },
  "document-outdated": {
    severity: "info",
    area: "service",
    endedBy: "time",
    message:
      "the keyring document in etcd predates the last peer key rotation; the node ignores it",
    remedy: "none, because the leader writes the current document",
  },
  "document-refused": {
    severity: "warning",
    area: "service",
    endedBy: "time",
    message: "the keyring document in etcd is missing or not authentic; the node ignores it",
    remedy: "read the reason in the node's log, and find out who can write to etcd",
  },
  "entry-dropped": {
    severity: "critical",
    area: "service",
    endedBy: "acknowledgement",
    message: "dropped a log entry that could not be applied; no client had received a reply for it",
    remedy:
      "find its user and command in the node's log, and see docs/operations/troubleshooting.md",
  },
  "entry-failed": {
    severity: "warning",
    area: "service",
    endedBy: "time",
    message: "the node could not apply a log entry",
    remedy:
      "find its user and command in the node's log, and see docs/operations/troubleshooting.md",
  },
  "entry-skipped": {
    severity: "critical",
    area: "service",
    endedBy: "acknowledgement",
    message: "skipped a log entry at an operator's request; its writes are lost",
    remedy:
      "find the entry in the node's log, repeat its writes if you need them, and see " +
      "docs/operations/troubleshooting.md#skip-the-entry",
  },
  "erasure-blocked": {
    severity: "warning",
    area: "encryption",
    endedBy: "cause",
    message: "an erasure cannot continue; the node will retry",
    remedy: "`strongroom erase status` shows the reason",
  },
  "erasure-late": {
    severity: "critical",
    area: "encryption",
    endedBy: "cause",
    message: "erasure is behind schedule and may miss --erase-within",
    remedy:
      "`strongroom erase status` shows the reason; if the store has grown, raise --erase-within",
  },
  "etcd-leader-not-moved": {
    severity: "info",
    area: "service",
    endedBy: "time",
    message: "etcd's leader could not be moved to this machine, so writes take a little longer",
    remedy: "if this happens repeatedly, check the ports between the machines",
  },
  "etcd-refuses": {
    severity: "warning",
    area: "service",
    endedBy: "cause",
    message: "etcd refuses requests that this node needs",
    remedy: "correct the node's role in etcd, as in docs/operations/etcd.md",
  },
  "flush-failed": {
    severity: "warning",
    area: "service",
    endedBy: "time",
    message: "changes could not be flushed to the store; they are safe in the log",
    remedy: "check the disk",
  },
  "founding-waits": {
    severity: "warning",
    area: "service",
    endedBy: "wait",
    message: "etcd has no database for this node; the node is waiting",
    remedy:
      "remove the cause in the detail, such as a missing --founders or founders that are not " +
      "running, or see docs/operations/etcd.md if the cluster has lost its etcd",
  },
  "group-setup-waits": {
    severity: "warning",
    area: "service",
    endedBy: "cause",
    message: "this new group cannot copy the cluster's users yet, and admits no clients",
    remedy: "start the nodes of the other groups, and check the network",
  },
  halted: {
    severity: "critical",
    area: "service",
    endedBy: "cause",
    message: "the node stopped applying the log",
    remedy:
      "`strongroom status` shows the entry and the reason; see docs/operations/troubleshooting.md",
  },
  "history-forked": {
    severity: "critical",
    area: "service",
    endedBy: "wait",
    message:
      "the node has data that is missing from the cluster's history; it is keeping the data and " +
      "waiting",
    remedy: "copy its data directory before you empty it, and see docs/operations/etcd.md",
  },
  "index-memory": {
    severity: "warning",
    area: "service",
    endedBy: "cause",
    message: "the node is running out of memory for its key index",
    remedy: "delete keys, give the nodes more memory, or move slots to another group",
  },
  "job-suspended": {
    severity: "critical",
    area: "service",
    endedBy: "cause",
    message: "a background job has crashed the node twice, and does not run on this node",
    remedy: "add memory or upgrade the node, and then resume the job with ACL UNBLOCK",
  },
  "kek-broken": {
    severity: "warning",
    area: "encryption",
    endedBy: "cause",
    message: "a configured KEK cannot be used",
    remedy:
      "repair it, or remove it from the configuration; `strongroom keys status` shows the reason",
  },
  "kek-not-configured": {
    severity: "warning",
    area: "encryption",
    endedBy: "cause",
    message: "a KEK that wraps data keys is not configured",
    remedy: "add it to the configuration, because key rotations fail without it",
  },
  "kek-renewal-failed": {
    severity: "warning",
    area: "encryption",
    endedBy: "cause",
    message: "the token for a KEK could not be renewed; the next start may fail",
    remedy:
      "replace the token before it expires, as in " +
      "docs/operations/key-services.md#vault-and-openbao",
  },
  "kek-unavailable": {
    severity: "warning",
    area: "encryption",
    endedBy: "cause",
    message: "a KEK is not responding; the node will retry",
    remedy: "check the KMS and the network; `strongroom keys status` shows the reason",
  },
  "kek-unhealthy": {
    severity: "warning",
    area: "encryption",
    endedBy: "cause",
    message: "a KEK health check failed",
    remedy: "repair it before the next restart; `strongroom keys status` shows the reason",
  },
  "kek-wraps-missing": {
    severity: "warning",
    area: "encryption",
    endedBy: "cause",
    message: "a configured KEK cannot open all data keys",
    remedy: "run `strongroom keys rewrap --add KEK`, unless you are removing that KEK",
  },
  "keyring-not-published": {
    severity: "warning",
    area: "encryption",
    endedBy: "cause",
    message: "new nodes cannot join the cluster with the newest keys yet",
    remedy: "check etcd with `strongroom cluster doctor`",
  },
  "leader-unreachable": {
    severity: "warning",
    area: "service",
    endedBy: "time",
    message: "no follower can reach this node, so it is handing over leadership",
    remedy: "check its peer port and the firewalls",
  },
  "leadership-ended": {
    severity: "info",
    area: "service",
    endedBy: "time",
    message: "this node is giving up leadership",
    remedy: "nothing, unless it happens often; the detail has the reason",
  },
  "leadership-failed": {
    severity: "info",
    area: "service",
    endedBy: "time",
    message: "the node could not take over, and is leaving leadership to another node",
    remedy: "if the group stays without a leader, run `strongroom cluster doctor`",
  },
  "left-behind": {
    severity: "info",
    area: "service",
    endedBy: "time",
    message: "the node has fallen too far behind, and is copying the data from another node",
    remedy: "if this happens repeatedly, check the node's disk, CPU and network",
  },
  "life-refused": {
    severity: "warning",
    area: "service",
    endedBy: "time",
    message: "etcd contains a liveness record that is not authentic; the node ignores it",
    remedy: "read the reason in the node's log, and find out who can write to etcd",
  },
  "lock-soon": {
    severity: "critical",
    area: "encryption",
    endedBy: "time",
    message: "no KEK can open the data keys; the node will stop when --lock-without-kek expires",
    remedy: "repair a KEK before that time, unless its owner has revoked it",
  },
  locked: {
    severity: "critical",
    area: "encryption",
    endedBy: "time",
    message: "no KEK has been able to open the data keys for too long; the node is stopping",
    remedy: "repair a KEK, and start the node again",
  },
  "log-continued": {
    severity: "info",
    area: "service",
    endedBy: "time",
    message: "the cluster's log continues from this node's data",
    remedy: "nothing needs to be done, because this is a step of every recovery",
  },
  "log-end-discarded": {
    severity: "critical",
    area: "service",
    endedBy: "acknowledgement",
    message:
      "the last write in the log was incomplete or corrupted, and was discarded; it may have " +
      "been acknowledged",
    remedy:
      "unless a crash has interrupted that write, check the disk, and see " +
      "docs/operations/troubleshooting.md#data-is-corrupted",
  },
  "log-entry-corrupted": {
    severity: "warning",
    area: "service",
    endedBy: "time",
    message:
      "a member of etcd returned a corrupted log entry, so the node used another member's copy",
    remedy: "check the disks of etcd, and see docs/operations/troubleshooting.md#data-is-corrupted",
  },
  "log-truncate": {
    severity: "info",
    area: "service",
    endedBy: "time",
    message: "old log files could not be deleted; the next flush will retry",
    remedy: "if this happens repeatedly, check the disk, or etcd in a cluster",
  },
  "machine-slow": {
    severity: "warning",
    area: "service",
    endedBy: "cause",
    message: "this machine is much slower than another one of its group, and may delay all writes",
    remedy:
      "move all leadership away from it with `strongroom cluster failover --away-from NODE`, and " +
      "then check its disk and its CPU",
  },
  "member-file-failed": {
    severity: "warning",
    area: "service",
    endedBy: "cause",
    message: "the member file could not be updated; the node will retry",
    remedy: "check the free space and the permissions of the machine's etcd directory",
  },
  "mixed-versions": {
    severity: "warning",
    area: "service",
    endedBy: "time",
    message: "a node runs an incompatible version",
    remedy:
      "find its name in this node's log, stop it, and upgrade it as in docs/operations/upgrade.md",
  },
  "observer-failed": {
    severity: "warning",
    area: "service",
    endedBy: "time",
    message: "a reply, event or statistic was lost because of a bug; the data is not affected",
    remedy: "report the bug, with the location from the node's log",
  },
  "pages-lost": {
    severity: "warning",
    area: "service",
    endedBy: "time",
    message: "the disk space of a deleted collection could not be freed",
    remedy: "check the disk, and run `strongroom verify`",
  },
  "position-unrecorded": {
    severity: "warning",
    area: "service",
    endedBy: "time",
    message:
      "the state directory cannot be updated, so a rollback of the newest writes would go " +
      "unnoticed",
    remedy: "check its free space and permissions",
  },
  "progress-unrecorded": {
    severity: "warning",
    area: "service",
    endedBy: "time",
    message:
      "the progress or activity file is unusable, so the node cannot stop work that crashes it",
    remedy: "check the free space and the permissions of the state directory, and restart the node",
  },
  "record-damaged": {
    severity: "critical",
    area: "service",
    endedBy: "cause",
    message: "a stored record is corrupted",
    remedy: "run `strongroom verify`, delete no files, and see docs/operations/troubleshooting.md",
  },
  "recovery-needed": {
    severity: "critical",
    area: "service",
    endedBy: "wait",
    message: "the cluster's log is lost or closed; the node is waiting for `cluster recover`",
    remedy: "do not empty its data directory, and see docs/operations/etcd.md",
  },
  "redis-replica-dropped": {
    severity: "warning",
    area: "service",
    endedBy: "time",
    message: "a Redis replica was disconnected, and is not receiving changes",
    remedy: "read the reason in the node's log, and see docs/moving-back-to-redis.md",
  },
  "registration-waits": {
    severity: "warning",
    area: "encryption",
    endedBy: "cause",
    message:
      "the node cannot register with the leader, and will not write to its disk until it can",
    remedy:
      "read the reason in the node's log, and check the leader with `strongroom cluster doctor`",
  },
  "rejoin-failed": {
    severity: "warning",
    area: "service",
    endedBy: "wait",
    message: "the node could not copy the data from another node; it will retry",
    remedy: "read the reason in the node's log, and check its disk and the network",
  },
  "restart-needed": {
    severity: "critical",
    area: "service",
    endedBy: "wait",
    message: "the node will skip the log entry at its next start",
    remedy: "restart the node",
  },
  resync: {
    severity: "warning",
    area: "service",
    endedBy: "wait",
    message:
      "the node is reloading its data, or copying it from another node, to get past a failed entry",
    remedy: "wait for the node, and see docs/operations/troubleshooting.md#the-node-crashes",
  },
  "rewrite-damaged": {
    severity: "warning",
    area: "encryption",
    endedBy: "time",
    message: "a key rewrite is paused because of corrupted segments",
    remedy: "see docs/operations/troubleshooting.md#data-is-corrupted, and then resume the rewrite",
  },
  "rewrite-failed": {
    severity: "warning",
    area: "encryption",
    endedBy: "time",
    message: "a rewrite cannot start, or remove its key's last files; the node will retry",
    remedy: "read the reason in the node's log, and check the disk",
  },
  "rotation-failed": {
    severity: "warning",
    area: "encryption",
    endedBy: "time",
    message: "a key rotation failed",
    remedy: "read the reason in the node's log, and see docs/operations/keks.md",
  },
  "scrub-failed": {
    severity: "warning",
    area: "service",
    endedBy: "time",
    message: "the scrubber cannot read the store, or cannot record its position",
    remedy: "check the disks of the data directory and the state directory",
  },
  "search-document-incomplete": {
    severity: "warning",
    area: "service",
    endedBy: "cause",
    message: "a document is too large to be indexed completely, so searches may miss it",
    remedy:
      "FT.INFO names the latest one under Index Errors. Split the document, or raise " +
      "`search-bytes-max`; see docs/search.md",
  },
  "search-index-discarded": {
    severity: "critical",
    area: "service",
    endedBy: "cause",
    message: "a search index was discarded on this node, and its queries now fail",
    remedy: "raise `search-bytes-max`, or drop an index",
  },
  "search-index-suspended": {
    severity: "critical",
    area: "service",
    endedBy: "cause",
    message: "a search index is suspended on this node, and its queries fail",
    remedy:
      "find it with FT.INFO; drop it with FT.DROPINDEX, or resume it with ACL UNBLOCK (or by " +
      "removing `--search-indexing off`)",
  },
  "search-indexing-failed": {
    severity: "warning",
    area: "service",
    endedBy: "time",
    message: "documents cannot be read for a search index; the node will retry",
    remedy: "read the node's log, check the disk, and run `strongroom verify`",
  },
  "segment-set-aside": {
    severity: "warning",
    area: "service",
    endedBy: "time",
    message: "a store segment cannot be compacted because it is corrupted or unreadable",
    remedy: "check the disk, and see docs/operations/troubleshooting.md#data-is-corrupted",
  },
  "sidecar-passed-over": {
    severity: "info",
    area: "encryption",
    endedBy: "time",
    message: "encryption/keys.json cannot be used; rebuilding it from the store",
    remedy:
      "nothing needs to be done, because the node either rebuilds the file or refuses to start",
  },
  "sidecar-rebuilt": {
    severity: "warning",
    area: "encryption",
    endedBy: "time",
    message: "rebuilt encryption/keys.json, which was lost, outdated or corrupted",
    remedy: "check the disk and who can write to it, and see docs/operations/troubleshooting.md",
  },
  "snapshot-received": {
    severity: "info",
    area: "service",
    endedBy: "time",
    message: "received a snapshot from another node",
    remedy: "nothing needs to be done, because this is how a node joins or catches up",
  },
  "snapshot-waits": {
    severity: "warning",
    area: "service",
    endedBy: "wait",
    message: "the node needs a snapshot, but no other node can send one right now",
    remedy: "start the other nodes of the group, and check them with `strongroom cluster doctor`",
  },
  "store-corrupted": {
    severity: "critical",
    area: "service",
    endedBy: "cause",
    message: "a file of the store is corrupted",
    remedy: "keep the data directory, and see docs/operations/troubleshooting.md#data-is-corrupted",
  },
  "store-repair-waits": {
    severity: "critical",
    area: "service",
    endedBy: "wait",
    message: "the corrupted store cannot be replaced yet, so the node keeps it",
    remedy:
      "keep the data directory, start the other nodes of the group, and see " +
      "docs/operations/troubleshooting.md#data-is-corrupted",
  },
  "store-repaired": {
    severity: "warning",
    area: "service",
    endedBy: "time",
    message: "the store was corrupted, and has been repaired",
    remedy: "check the disk, because it may be failing, and see docs/operations/troubleshooting.md",
  },
  "store-repairing": {
    severity: "warning",
    area: "service",
    endedBy: "wait",
    message: "the node is replacing its corrupted store with a copy from another node",
    remedy: "wait for the copy, and check the disk",
  },
  "store-stalled": {
    severity: "warning",
    area: "service",
    endedBy: "time",
    message:
      "a read or write has waited for the disk for more than 30 seconds, so clients may have " +
      "to wait",
    remedy:
      "check whether the disk of the data directory hangs or is throttled; the changes are safe " +
      "in the log",
  },
  superseded: {
    severity: "critical",
    area: "service",
    endedBy: "wait",
    message: "the backup shows that the cluster was recovered elsewhere; this one stops serving",
    remedy:
      "send the clients to the recovered cluster, keep the data directory, and see " +
      "docs/operations/recovery.md",
  },
  "users-differ": {
    severity: "warning",
    area: "service",
    endedBy: "cause",
    message: "the groups have different ACL users",
    remedy:
      "run `strongroom cluster sync-users --from GROUP`, because a revoked login may still work",
  },
  "volume-stalled": {
    severity: "warning",
    area: "service",
    endedBy: "cause",
    message: "a volume with a key file, a certificate, the backup or another file does not respond",
    remedy:
      "repair the volume or its network file server; the node keeps serving, but may need the " +
      "file for its next start",
  },
  "work-crashed": {
    severity: "critical",
    area: "service",
    endedBy: "time",
    message: "the node has restarted after a crash outside of a log entry; its data is safe",
    remedy:
      "find the owner of that work in the node's log, and see docs/operations/troubleshooting.md",
  },
} satisfies Record<string, AlarmRow>;

export type AlarmEvent = keyof typeof rows;

export const alarmTable: Readonly<Record<AlarmEvent, AlarmRow>> = rows;
export const alarmEvents = Object.keys(rows) as readonly AlarmEvent[];

/** False for an unknown name, such as one from a later version. */
export function isAlarmEvent(name: string): name is AlarmEvent {
  return Object.hasOwn(rows, name);
}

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
