/**
 * The log message of each alarm. The log line also has the machine-readable `event` and the
 * `detail` of the single case.
 * @module
 */
export const alarmMessages: Readonly<Record<string, string>> = {
  clearing: "removed keys could not be purged from old files; the next start tries again",
  clock: "the system clock does not fit the last commit; writes are refused",
  "control-noop": "a key change had no effect",
  "control-refused": "a key change was refused",
  "data-dir-gone": "the data directory was removed; the node starts with an empty one",
  "disk-full": "the disk is full; the node waits for free space",
  "entry-skipped": "skipped a log entry as an operator requested; its writes are lost",
  "flush-failed": "changes could not be flushed to the store; they are safe in the log",
  halted: "the node stopped applying the log",
  "kek-broken": "a configured KEK cannot be used",
  "kek-not-configured": "a KEK that wraps data keys is not configured",
  "kek-unavailable": "a KEK does not respond; the node tries again",
  "kek-unhealthy": "the check of a KEK failed",
  "kek-wraps-missing": "a configured KEK cannot open all data keys",
  "keyring-not-published": "new nodes cannot join the cluster with the newest keys yet",
  "leadership-failed": "the node could not take over, and lets another one lead",
  "left-behind": "the node was behind for too long, and takes the data of another one",
  "log-continued": "the cluster's log continues with the data of this node",
  "log-truncate": "old log files could not be deleted; the next flush tries again",
  "observer-failed": "a bug has lost a reply, an event or a statistic; the data is not affected",
  "pages-lost": "the disk space of a deleted collection could not be freed",
  "record-damaged": "a stored record is damaged",
  "registration-waits": "the node cannot register at the leader, and changes nothing on its disk",
  "rejoin-failed": "the node could not take the data of another one yet; it tries again",
  "restart-needed": "restart the node to skip the log entry",
  "rewrite-damaged": "a key rewrite is paused because of damaged segments",
  "rotation-failed": "a key rotation failed",
  "segment-set-aside": "a store segment cannot be compacted because it is damaged or unreadable",
  "sidecar-passed-over": "encryption/keys.json cannot be used; rebuilding it from the store",
  "sidecar-rebuilt": "rebuilt encryption/keys.json from the store and the log",
  "snapshot-received": "received the data of another node",
  "snapshot-waits": "the node needs the data of another one, and none can send it now",
};
