/**
 * Error codes for file formats, the log and the store.
 * @module
 */
import type { ErrorRow } from "./row.ts";

export const fileErrors = {
  FORMAT_TRUNCATED: {
    retryable: false,
    what: "stored data is shorter than its format requires",
    kept: "nothing was changed",
    todo: "run `strongroom verify` and restore the corrupted file from a backup",
  },
  FORMAT_TRAILING: {
    retryable: false,
    what: "stored data is longer than its format allows",
    kept: "nothing was changed",
    todo: "run `strongroom verify` and restore the corrupted file from a backup",
  },
  FORMAT_RANGE: {
    retryable: false,
    what: "stored data contains a value outside the allowed range",
    kept: "nothing was changed",
    todo: "run `strongroom verify` and restore the corrupted file from a backup",
  },
  FORMAT_VERSION: {
    retryable: false,
    what: "stored data has an unknown version or unknown flags",
    kept: "nothing was changed",
    todo: "use the Strongroom version that wrote the data",
  },
  FILE_HEADER_DAMAGED: {
    retryable: false,
    what: "the header of a data file is corrupted",
    kept: "no file was changed",
    todo: "run `strongroom verify` and restore the data directory from a backup",
  },
  FILE_FRAME_DAMAGED: {
    retryable: false,
    what: "a data file is corrupted in a region that was already durable",
    kept: "no file was changed",
    todo: "run `strongroom verify` and restore the data directory from a backup",
  },
  FILE_MANIFEST_DAMAGED: {
    retryable: false,
    what: "the manifest (the list of data files) is corrupted",
    kept: "no file was changed",
    todo: "run `strongroom verify` and restore the data directory from a backup",
  },
  FILE_MAC_MISMATCH: {
    retryable: false,
    what: "authentication of the manifest or of a file header failed: it was modified or swapped",
    kept: "no file was changed",
    todo: "run `strongroom verify` and restore the data directory from a backup",
  },
  LOG_FILE_MISSING: {
    retryable: false,
    what: "a log file is missing",
    kept: "no file was changed",
    todo: "run `strongroom verify` and restore the data directory from a backup",
  },
  LOG_FILE_FOREIGN: {
    retryable: false,
    what: "a log file has the wrong name, or belongs to another group or cluster",
    kept: "no file was changed",
    todo: "restore the original file names, or restore the data directory from a backup",
  },
  LOG_FILE_UNKNOWN: {
    retryable: false,
    what: "the log directory contains a file that does not belong to the log",
    kept: "no file was changed",
    todo: "move the file out of the directory",
  },
  LOG_MANIFEST_MISSING: {
    retryable: false,
    what: "the log has files but no manifest",
    kept: "no file was changed",
    todo: "run `strongroom verify` and restore the data directory from a backup",
  },
  LOG_MANIFEST_OLD: {
    retryable: false,
    what: "the manifest of the log is older than the log files",
    kept: "no file was changed",
    todo: "run `strongroom verify` and restore the data directory from a backup",
  },
  LOG_ENTRIES_MISSING: {
    retryable: false,
    what: "the log has lost entries that were durable",
    kept: "no file was changed",
    todo: "run `strongroom verify` and restore the data directory from a backup",
  },
  LOG_HISTORY_BROKEN: {
    retryable: false,
    what: "the log is not continuous: an entry does not follow the previous one",
    kept: "this entry and all later ones were not applied, and no data was changed",
    todo: "keep the directory as evidence, and restore the whole data directory from a backup",
  },
  LOG_ENTRY_FORGED: {
    retryable: false,
    what: "a log entry that changes keys has an invalid signature",
    kept: "this entry and all later ones were not applied, and no data was changed",
    todo: "keep the directory as evidence, and restore the whole data directory from a backup",
  },
  LOG_TRUNCATED: {
    retryable: false,
    what: "the requested entry is no longer in the log",
    kept: "nothing was changed, and later entries are available",
    todo: "start from a newer commit, or copy the data from another node",
  },
  LOG_ENTRY_SIZE: {
    retryable: false,
    what: "a log entry is empty or larger than the limit",
    kept: "nothing was written",
    todo: "send smaller commands",
  },
  LOG_BUSY: {
    retryable: true,
    what: "too many bytes are waiting to be written to the log",
    kept: "this entry was not written",
    todo: "try again after earlier writes have been answered",
  },
  LOG_DISK_FULL: {
    retryable: true,
    what: "the disk is full: the log cannot be written",
    kept: "all acknowledged writes are kept and readable, and this entry was not written",
    todo: "free space on the disk, then try again",
  },
  LOG_WRITE_FAILED: {
    retryable: false,
    what:
      "the log could not be written or synced, so anything after the last durable entry is in " +
      "an unknown state",
    kept:
      "all acknowledged writes are durable (with appendfsync everysec, except the last second), " +
      "a write that gets this error was not applied, and the node accepts no more writes",
    todo: "check the disk, then restart the node",
  },
  LOG_CLOSED: {
    retryable: false,
    what: "the log is closed",
    kept: "all acknowledged writes are durable",
    todo: "open the log again",
  },
  LOG_UNREACHABLE: {
    retryable: true,
    what: "etcd is not responding",
    kept: "all acknowledged writes are durable",
    todo:
      "check that a majority of the machines that run etcd are up and reachable, and for an " +
      "external etcd also its addresses and certificates, then try again",
  },
  LOG_NOT_TRUNCATED: {
    retryable: true,
    what: "etcd is half full, and the group cannot truncate its log there",
    kept: "this write was not executed, all acknowledged writes are durable, and reads work",
    todo: "start or repair another node in the group; for a single-node group, use `--copies 1`",
  },
  LOG_ETCD_SPACE: {
    retryable: true,
    what: "etcd is running out of space",
    kept: "this write was not executed, all acknowledged writes are durable, and reads work",
    todo: "start all stopped nodes; in an external etcd, also delete other keys or raise its quota",
  },
  LOG_ETCD_FULL: {
    retryable: true,
    what: "etcd is full and is rejecting all writes",
    kept:
      "all acknowledged writes are durable, and the nodes will clear etcd's alarm once there is " +
      "space",
    todo: "if this persists, run `strongroom cluster doctor`, which says how to free space",
  },
  LOG_ACCESS_DENIED: {
    retryable: false,
    what: "etcd rejected the node's credentials or denied it access to the cluster's keys",
    kept: "nothing was changed",
    todo: "check the user name and password, and grant the user etcd's role `root`",
  },
  LOG_MAINTENANCE_DENIED: {
    retryable: false,
    what:
      "the node's etcd user lacks the root role, and thus the permission to compact and " +
      "defragment etcd, which will fill up and stop all writes",
    kept: "all acknowledged writes are durable",
    todo: "run `etcdctl user grant-role USER root`, which takes effect without a restart",
  },
  LOG_LOGIN_UNUSED: {
    retryable: false,
    what: "the node has an etcd user, but authentication is not enabled in etcd",
    kept: "the node continues without a login",
    todo: "create the users and run `etcdctl auth enable`, as in docs/operations/etcd.md",
  },
  LOG_ETCD_LIMIT: {
    retryable: false,
    what: "etcd refuses a request because it exceeds one of etcd's limits",
    kept: "all acknowledged writes are durable",
    todo: "restart etcd's members with the defaults of --max-request-bytes and --max-txn-ops",
  },
  LOG_LOST: {
    retryable: false,
    what: "the log in etcd has lost entries, or an operator has closed it",
    kept: "this node keeps its data and waits, and no node of its group accepts writes",
    todo:
      "start all nodes of this group that have data, then run `strongroom cluster recover " +
      "--nodes N`, where N is the number of those nodes (see docs/operations/etcd.md)",
  },
  LOG_REPLACED: {
    retryable: false,
    what: "the log in etcd has diverged from this node's history",
    kept:
      "this node is waiting and keeps its data, which may contain writes that " +
      "the cluster lacks",
    todo:
      "with an external etcd, first check the configured root; " +
      "save those writes with `strongroom cluster detach` on a copy and " +
      "empty the data directory, or make them replace the cluster's history with `strongroom " +
      "cluster recover --from NODE` (see docs/operations/etcd.md)",
  },
  STORE_FILE_MISSING: {
    retryable: false,
    what: "a file that the store's manifest lists is missing",
    kept: "nothing was changed",
    todo: "restore the file from a backup taken at the same time, or restore the whole directory",
  },
  STORE_FILE_UNKNOWN: {
    retryable: false,
    what: "the store directory contains a file that its manifest does not list",
    kept: "nothing was changed",
    todo: "remove files that do not belong there, or restore the whole directory from a backup",
  },
  STORE_MANIFEST_MISSING: {
    retryable: false,
    what: "the store has files but no manifest",
    kept: "nothing was changed",
    todo: "restore the manifest and the files from the same backup",
  },
  STORE_DAMAGED: {
    retryable: false,
    what: "a store segment is corrupted in a region that was already durable",
    kept: "nothing was changed",
    todo:
      "check the disk. A cluster member repairs itself from another node; on a single node, " +
      "overwrite or delete the affected keys, or restore a backup " +
      "(docs/operations/troubleshooting.md#data-is-corrupted)",
  },
  STORE_FORGED: {
    retryable: false,
    what: "a store file has a valid checksum but fails authentication, so it was probably modified",
    kept: "nothing from the modified part was returned or copied",
    todo:
      "find out who can write to the data directory, and see " +
      "docs/operations/troubleshooting.md#data-is-corrupted",
  },
  STORE_REPAIR_WAITS: {
    retryable: true,
    what: "no other node has verified its store, so this node's store is not replaced",
    kept: "this node keeps its files, which may hold the only good copy of some keys",
    todo:
      "start or upgrade the other nodes, and see " +
      "docs/operations/troubleshooting.md#data-is-corrupted",
  },
  STORE_REPAIR_QUEUED: {
    retryable: true,
    what: "this node needs a copy of the store, but another member is receiving one",
    kept: "this node keeps its files until it is its turn",
    todo: "wait; if the other member cannot finish its copy, repair it or stop it",
  },
  STORE_REPAIR_SPACE: {
    retryable: true,
    what: "another node's store would not fit on this node's disk, even in place of its own",
    kept: "this node keeps its files",
    todo: "enlarge the disk or delete other files on it; the copy then begins automatically",
  },
  STORE_REPAIR_UNSAFE: {
    retryable: false,
    what:
      "this node's store is corrupted, and the cluster has been recovered without it, " +
      "so it may hold writes that the other nodes lack",
    kept: "this node keeps its files and is waiting",
    todo: "to join without those writes, move the data directory aside and start the node again",
  },
  STORE_REPAIR_LIMIT: {
    retryable: true,
    what: "the store is corrupted again within a day of its repair, so the disk may be failing",
    kept: "this node keeps its files, and leaves leadership to the others",
    todo: "replace the disk, and start the node with an empty data directory",
  },
  STORE_FOREIGN: {
    retryable: false,
    what: "a store file has the wrong name, or belongs to another group or cluster",
    kept: "nothing was changed",
    todo: "restore the whole directory from one backup of this node",
  },
  STORE_CLEAR_REFUSED: {
    retryable: false,
    what: "the store contains plaintext although all its data must be encrypted",
    kept: "nothing was changed, and the plaintext was not used",
    todo: "restore the directory from a backup; on a cluster member, empty it and start the node",
  },
  STORE_RECORD_DAMAGED: {
    retryable: false,
    what: "a stored record is corrupted and cannot be decrypted",
    kept: "the corrupted bytes were not changed, and nothing was returned",
    todo:
      "in a cluster, try again after the node has repaired itself; otherwise overwrite or delete " +
      "the key, or restore a backup (docs/operations/troubleshooting.md#data-is-corrupted)",
  },
  STORE_RESULT_INCOMPLETE: {
    retryable: false,
    what: "a stored record is corrupted, so a key may be missing from this listing or query",
    kept: "a SCAN has returned all other keys, and they can still be read",
    todo:
      "in a cluster, try again after the node has repaired itself. Otherwise overwrite the key " +
      "or restore a backup " +
      "(docs/operations/troubleshooting.md#data-is-corrupted), or accept the loss with " +
      "`strongroom health --acknowledge store-corrupted`",
  },
  STORE_KEY_COLLISION: {
    retryable: false,
    what: "two key names map to the same physical key",
    kept: "neither key was changed",
    todo: "keep the data directory and report this error: it cannot happen by accident",
  },
  STORE_RECORD_COLD: {
    retryable: true,
    what: "a stored record is not in the page cache",
    kept: "nothing was changed",
    todo: "no action is needed: the node reads the record on another thread and reruns the command",
  },
  STORE_READ_FAILED: {
    retryable: true,
    what: "a stored record could not be read from the disk",
    kept: "nothing was changed and nothing was returned",
    todo: "check the disk and the open file limit, then try again",
  },
  STORE_RECORD_SIZE: {
    retryable: false,
    what: "a record or a flush is larger than the store allows",
    kept: "nothing was written",
    todo: "write smaller values",
  },
  STORE_DISK_FULL: {
    retryable: true,
    what: "the disk is full: the store cannot be written",
    kept: "all acknowledged writes are in the log, and reads still work",
    todo: "free disk space; writes then continue automatically",
  },
  STORE_WRITE_FAILED: {
    retryable: false,
    what: "a store file could not be written or synced, so the state of the disk is unknown",
    kept: "all acknowledged writes are in the log and will be replayed",
    todo: "check the disk, then restart the node",
  },
  STORE_TAIL_CHANGED: {
    retryable: false,
    what: "the store's last flush was intact when the node read it at startup, but no longer is",
    kept: "nothing was written after it",
    todo: "check the disk, and restart a single node; a cluster member reopens its store by itself",
  },
  STORE_CLOSED: {
    retryable: false,
    what: "the store is closed",
    kept: "all flushed data is durable",
    todo: "open the store again",
  },
} as const satisfies Record<string, ErrorRow>;
