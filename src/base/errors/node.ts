/**
 * Error codes for the node, its servers and its command line.
 * @module
 */
import type { ErrorRow } from "./row.ts";

export const nodeErrors = {
  NODE_HALTED: {
    retryable: false,
    what: "the node stopped at a log entry that it cannot apply",
    kept: "the entry was not applied, and no data was changed",
    todo: "look up the cause in the node's log, fix it, then restart the node",
  },
  NODE_APPLY_DEFECT: {
    retryable: false,
    what: "a bug in Strongroom prevents the node from applying a log entry",
    kept: "the entry was not applied, and all acknowledged writes are in the log and the store",
    todo:
      "restart the node, which drops an entry that was never acknowledged; if it halts again, " +
      "start a version without the bug, or discard the entry's writes with `strongroom keys " +
      "skip`",
  },
  NODE_DISK_FULL: {
    retryable: true,
    what: "the disk is almost full, so only commands that free space are executed",
    kept: "this write was not executed, all acknowledged writes are durable, and reads still work",
    todo:
      "delete keys (DEL, UNLINK, GETDEL, FLUSHDB, FLUSHALL), queue messages, or other files on " +
      "the disk; writes then resume automatically",
  },
  NODE_INDEX_FULL: {
    retryable: true,
    what: "the key index has reached its share of the memory",
    kept:
      "existing keys can be read, overwritten and deleted, but new keys are refused unless " +
      "`maxmemory` and `maxmemory-policy` allow eviction",
    todo:
      "delete keys, give the node more memory, raise `index-bytes-max` if you have set it, or " +
      "move slots to another group; if that node is gone, run `strongroom cluster remove NODE`",
  },
  NODE_INDEX_LARGE: {
    retryable: false,
    what: "the key index is close to its share of the memory",
    kept: "all commands still work, but the cache may have shrunk",
    todo:
      "delete keys, give the node more memory, or move slots to another group before it has to " +
      "evict keys or refuse new ones",
  },
  NODE_RECORD_NEEDED: {
    retryable: false,
    what: "the write needs the key's old value, but its stored record is corrupted",
    kept: "the write was not logged, and no key was changed",
    todo:
      "in a cluster, try again after the node has repaired itself; otherwise restore a backup, " +
      "or discard the old value: SET replaces it, DEL deletes it (but not in the last minute " +
      "before it expires)",
  },
  SCRIPT_ENGINE_DAMAGED: {
    retryable: false,
    what: "the Lua interpreter is missing or does not match the expected file",
    kept: "the script was not executed, and no data was changed",
    todo: "reinstall Strongroom; it requires version 1.18.10 of wasmoon-lua5.1",
  },
  SCRIPT_TOO_LONG: {
    retryable: false,
    what: "the script ran too long",
    kept: "the changes it has made so far remain, as with any other script error",
    todo: "split the work into several calls",
  },
  SCRIPT_TOO_DEEP: {
    retryable: false,
    what: "the script nests calls too deeply or uses a pattern that is too complex",
    kept: "the changes it has made so far remain, as with any other script error",
    todo: "use loops instead of recursion, and shorter patterns",
  },
  SCRIPT_CRASHED: {
    retryable: false,
    what: "the script triggered a bug in the Lua interpreter",
    kept: "the changes it has made so far remain, and nothing outside the script was affected",
    todo: "work around it in the script, and report the bug",
  },
  SCRIPT_TOO_LARGE: {
    retryable: false,
    what: "the script exceeded its memory limit",
    kept: "the changes it has made so far remain, as with any other script error",
    todo: "process the data in smaller batches, or give a small node more memory",
  },
  NODE_STARTING: {
    retryable: true,
    what: "the node is still starting",
    kept: "the request had no effect, and all acknowledged writes are durable",
    todo: "try again later; the node's log shows its progress",
  },
  NODE_ENTRY_HELD: {
    retryable: false,
    what: "the node did not apply this log entry because it was given in --skip-entry",
    kept: "nothing is lost yet",
    todo: "confirm with `strongroom keys skip INDEX`, or start the node without --skip-entry",
  },
  NODE_ENTRY_FAILED: {
    retryable: false,
    what: "this node cannot get past a log entry on its own",
    kept: "all acknowledged writes are in the log or on other nodes",
    todo:
      "start the other nodes of the cluster, so that this one can copy their data; if none of " +
      "them is past the entry, see docs/operations/troubleshooting.md#the-node-is-halted",
  },
  NODE_RESYNC_NEEDED: {
    retryable: true,
    what: "this node handled a failed log entry differently from the rest of the cluster",
    kept: "all acknowledged writes are in the log and on the other nodes",
    todo:
      "no action is needed: the node reloads its data or copies it from another node, then " +
      "resumes serving",
  },
  REQUEST_OVERRAN: {
    retryable: false,
    what: "a bug in Strongroom allowed a request to far exceed its work budget",
    kept: "its log entry was not applied, and no acknowledged write is lost",
    todo: "restart the node, which drops the entry, and report the command shown in the log",
  },
  COMMAND_BLOCKED: {
    retryable: true,
    what: "this command is blocked for this user, because it has crashed the node repeatedly",
    kept: "the command was not executed",
    todo:
      "find the request in the `entry-dropped` or `work-crashed` alarm and fix it; then wait for " +
      "the block to expire, or ask an administrator to run ACL UNBLOCK",
  },
  JOB_SUSPENDED: {
    retryable: false,
    what: "this node has suspended a background job, because it has crashed the node twice",
    kept: "the node serves its data, but a backup or an erasure that needs the job does not finish",
    todo:
      "find the cause in the `work-crashed` alarm, and add memory or upgrade the node; then " +
      "resume the job with ACL UNBLOCK",
  },
  NODE_STOPPING: {
    retryable: true,
    what: "the node is stopping",
    kept: "all acknowledged writes are durable",
    todo: "try again after the node has restarted",
  },
  NODE_NOT_LEADER: {
    retryable: true,
    what: "this node is not the cluster's leader",
    kept: "the command was not executed on any node",
    todo: "send it again, to any node of the cluster; READONLY allows reads from this node",
  },
  NODE_LEFT_BEHIND: {
    retryable: false,
    what: "this node has fallen too far behind to catch up from the log",
    kept: "all data is on the other nodes of the cluster",
    todo: "no action is needed: the node copies the data from another node, then resumes serving",
  },
  NODE_ID_TAKEN: {
    retryable: false,
    what: "another running node in the cluster has the same node id",
    kept: "no data was changed, and the other node is not affected",
    todo: "start this node with an empty data directory and a different --node-id",
  },
  ENTRY_OPCODE_UNKNOWN: {
    retryable: false,
    what: "the log contains an entry type that this version does not know",
    kept: "the entry was not applied, and no data was changed",
    todo: "start the Strongroom version that wrote the log",
  },
  ENTRY_COMMAND_UNKNOWN: {
    retryable: false,
    what: "the log contains a command that this version does not know",
    kept: "the entry was not applied, and no data was changed",
    todo: "start the Strongroom version that wrote the log",
  },
  REQUEST_TOO_LONG: {
    retryable: false,
    what: "the command, or its transaction or script, needs more work than `work-budget` allows",
    kept: "this command was not executed",
    todo: "split the work into smaller commands or transactions, and use simpler patterns",
  },
  READ_TIMED_OUT: {
    retryable: false,
    what: "the read, or its transaction or script, took longer than `busy-reply-threshold` allows",
    kept: "no data was changed",
    todo: "read in smaller batches, for example with SCAN, or raise `busy-reply-threshold`",
  },
  REQUEST_TOO_LARGE: {
    retryable: false,
    what: "the command needs more temporary memory than this node has for one request",
    kept: "this command was not executed",
    todo: "work on smaller values, or give the node more memory and a larger --value-bytes-max",
  },
  COMMAND_TOO_LARGE: {
    retryable: false,
    what: "the command is too large for this node's memory",
    kept: "it was not executed, and the connection stays open",
    todo: "send smaller values or fewer of them, or give the node more memory",
  },
  REPLY_TOO_LARGE: {
    retryable: true,
    what: "the reply would exceed the memory limit for client output buffers",
    kept: "no data was changed",
    todo:
      "read less at once, as with GETRANGE or SCAN, or give the node more memory. A retry helps " +
      "only if other clients had unread replies",
  },
  ENTRY_TOO_LONG: {
    retryable: true,
    what: "the requests just ahead of this one have used up the work budget",
    kept: "this request was not executed",
    todo: "send it again",
  },
  WATCH_INTERRUPTED: {
    retryable: true,
    what: "the node cannot tell whether a watched key has changed, as after a slot migration",
    kept: "the transaction was not executed",
    todo: "start again with WATCH",
  },
  ENTRY_CHANGES_TOO_MUCH: {
    retryable: true,
    what: "the pipelined commands together modify too many bytes in large values",
    kept: "the earlier commands were executed, but this one was not",
    todo: "send this command again on its own or in a smaller transaction",
  },
  SCRIPT_CHANGES_TOO_MUCH: {
    retryable: false,
    what: "the script has changed too much data, alone or with the commands just ahead of it",
    kept: "the changes it has made so far remain, as with any other script error",
    todo: "process the data in smaller batches",
  },
  COMMAND_CHANGES_TOO_MUCH: {
    retryable: false,
    what: "the command or transaction would change too much data at once",
    kept: "it was not executed",
    todo: "add, copy or remove about 1,000 elements at a time; DEL and RENAME work at any size",
  },
  STRING_TOO_LONG: {
    retryable: false,
    what: "the string would be too large for this node's memory",
    kept: "the command was not executed",
    todo: "split the string across several keys, or start the node with a larger --value-bytes-max",
  },
  COLLECTION_FULL: {
    retryable: false,
    what: "the key or queue has reached the limit of four billion elements",
    kept: "the command was not executed",
    todo: "remove some elements, for example with LTRIM or XTRIM, or write to another key",
  },
  JSON_TOO_LARGE: {
    retryable: false,
    what: "a JSON document would exceed 64 MiB, or a reply with JSON would exceed 512 MiB",
    kept: "the command was not executed",
    todo: "split the document across several keys, or use a path that matches fewer values",
  },
  JSON_TOO_MANY_MATCHES: {
    retryable: false,
    what: "the path matches more than 1,048,576 values in one JSON document",
    kept: "the command was not executed",
    todo: "use a narrower path, such as a slice of the array",
  },
  NODE_ENTRY_REFUSED: {
    retryable: true,
    what: "the write was logged out of order",
    kept: "the write was not applied on any node",
    todo: "send it again",
  },
  NODE_CLOCK_AHEAD: {
    retryable: false,
    what: "the system clock is far ahead of the database's time",
    kept: "no write was accepted, so no key expires too early, and keys without a TTL can be read",
    todo:
      "correct the clock; if it is right, a step of up to a day is accepted after a minute; " +
      "otherwise run CONFIG SET clock trusted or start once with --clock trusted",
  },
  NODE_CLOCK_BEHIND: {
    retryable: false,
    what: "the system clock is far behind the database's time",
    kept: "no write was accepted, all committed data is intact, and keys without a TTL can be read",
    todo:
      "correct the clock; if it is right now and was ahead before, wait until it is only one " +
      "hour behind, go back to before the jump with `backup restore --time`, or keep the later " +
      "writes by copying the data to a new database with `import --method scan`",
  },
  NODE_CLOCK_UNCONFIRMED: {
    retryable: true,
    what: "this node has started without the others, and waits for a second clock",
    kept: "the write was not applied, and no key expires too early",
    todo: "start the other nodes, or wait: after at most 30 seconds, the node uses its own clock",
  },
  EXPIRY_UNDECIDED: {
    retryable: true,
    what:
      "a key or field is due to expire, but a write that may renew it is waiting for the log, " +
      "or the system clock has jumped",
    kept: "nothing was changed, and other keys can be read",
    todo: "send the command again; if this lasts, check the clock, the disk and etcd",
  },
  EXPIRY_TIME_UNKNOWN: {
    retryable: true,
    what: "a key or field may have expired, because the node does not know the time yet",
    kept: "nothing was deleted, and keys without a TTL can be read",
    todo:
      "send the command again; if this lasts, correct the system clock, or if it is right, run " +
      "CONFIG SET clock trusted",
  },
  NODE_LOG_BEHIND: {
    retryable: false,
    what: "the log ends before the last entry applied to the store",
    kept: "nothing was changed",
    todo: "restore the log directory that belongs to this data directory, or a complete backup",
  },
  NODE_LOG_GAP: {
    retryable: false,
    what:
      "the log starts after the last entry applied to the store, so the entries in between are " +
      "missing",
    kept: "nothing was changed",
    todo: "restore the store directory that belongs to this data directory, or a complete backup",
  },
  NODE_LOG_FOREIGN: {
    retryable: false,
    what: "the log and the store have different histories",
    kept: "nothing was changed",
    todo: "restore the log and the store from the same backup",
  },
  SERVER_LISTEN_FAILED: {
    retryable: false,
    what: "the server cannot listen on a socket",
    kept: "no data was changed, and all other sockets were closed",
    todo:
      "free the address, or choose another with --port, --health-port, --sqs-port, --bind or " +
      "--unixsocket",
  },
  SERVER_DESCRIPTORS_FEW: {
    retryable: false,
    what: "the open file limit is too low to serve even one client",
    kept: "no data was changed, and no socket was opened",
    todo: "raise the limit to 1024 or more (ulimit -n, or LimitNOFILE in systemd)",
  },
  SERVER_TLS_INVALID: {
    retryable: false,
    what: "the TLS certificate or key cannot be used",
    kept: "no socket was opened",
    todo: "provide readable PEM files with --tls-cert, --tls-key and, to verify clients, --tls-ca",
  },
} as const satisfies Record<string, ErrorRow>;
