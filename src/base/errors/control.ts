/**
 * Error codes for the keyring, the writer registry and the checks at startup.
 * @module
 */
import type { ErrorRow } from "./row.ts";

export const controlErrors = {
  KEK_NOT_CONFIGURED: {
    retryable: false,
    what: "no KEK is configured, but the data is encrypted or will be",
    kept: "no data was created or changed",
    todo:
      "start with --kek file:PATH or --kek env:NAME, and give every node of a cluster the same " +
      "KEKs; for a new database, `strongroom keygen --out PATH` creates a key file",
  },
  KEY_WRAP_DAMAGED: {
    retryable: false,
    what: "a wrapped key cannot be unwrapped with the KEK recorded for it",
    kept: "nothing was changed",
    todo:
      "rebuild encryption/keys.json with `serve --rebuild-sidecar`; if that fails too, start " +
      "with another KEK, or restore that file and the store from the same backup",
  },
  ENCRYPTION_OFF_OVER_SEALED: {
    retryable: false,
    what: "encryption is set to off, but the data directory is encrypted",
    kept: "the data directory was not changed",
    todo: "start without --encryption off, using the KEK that encrypted this data",
  },
  ENCRYPTION_ON_OVER_CLEAR: {
    retryable: false,
    what: "the data directory was created with encryption off",
    kept: "the data directory was not changed",
    todo: "start with --encryption migrate and a KEK, then run `strongroom encryption bootstrap`",
  },
  ENCRYPTION_UNFINISHED: {
    retryable: false,
    what: "the migration of this data directory to encryption is not finished",
    kept: "the data directory was not changed",
    todo: "start with --encryption migrate and finish it: docs/operations/plaintext-to-sealed.md",
  },
  ENCRYPTION_NODE_DOWN: {
    retryable: true,
    what: "a node of the cluster is not running, so its data would stay unencrypted",
    kept: "nothing was changed",
    todo: "start the node, or wipe its disk and run `strongroom cluster remove NODE`",
  },
  DIRECTORY_FSYNC_UNSUPPORTED: {
    retryable: false,
    what: "the filesystem cannot make directory entries durable",
    kept: "nothing was written",
    todo: "put the data directory on a local filesystem such as ext4 or xfs",
  },
  DATA_DIR_IN_USE: {
    retryable: true,
    what: "another process is using the data directory",
    kept: "the other process and its data were not affected",
    todo: "stop the other process, or use another --data-dir",
  },
  DATA_DIR_FOREIGN: {
    retryable: false,
    what: "the data directory contains files that Strongroom did not create",
    kept: "no file was changed",
    todo: "choose an empty directory for --data-dir",
  },
  DATA_DIR_EMPTY: {
    retryable: false,
    what: "the directory contains no Strongroom data",
    kept: "nothing was created or changed",
    todo: "pass the --data-dir of `serve`, or a complete copy of that directory",
  },
  DATA_DIR_EMPTIED: {
    retryable: false,
    what: "the data directory held a database, but its store, log and keys are gone",
    kept: "no new database was created, and the remaining files were not changed",
    todo:
      "mount the missing volume; if it is lost, restore a backup, or on a machine of a cluster " +
      "run `strongroom cluster join TOKEN --announce HOST --replace NODE`; to start over with " +
      "an empty database, empty the directory and run `strongroom forget --data-dir DIR`",
  },
  DATA_DIR_ROLLED_BACK: {
    retryable: false,
    what: "the data directory is an older or diverged copy of the one that this node last used",
    kept: "no data was changed or served, so deleted keys and users have not come back",
    todo:
      "put the newest data back; if you want this copy, run `strongroom forget --data-dir DIR`, " +
      "start again, and repeat any later changes to users and keys",
  },
  DATA_DIR_EXCHANGED: {
    retryable: false,
    what: "the data directory holds a different database than at the last start",
    kept: "nothing was changed, and the other database was not served",
    todo:
      "restore the original data; if you replaced it on purpose, for example by a restore or a " +
      "move, run `strongroom forget --data-dir DIR` and start again",
  },
  DATA_DIR_UNUSABLE: {
    retryable: false,
    what: "the data directory or a file in it cannot be created, read or written",
    kept: "no data was changed",
    todo:
      "check that the directory belongs to the user that runs the node, and that its disk has " +
      "free space and is not mounted read-only; or use another --data-dir",
  },
  NODE_ID_CHANGED: {
    retryable: false,
    what: "the data directory belongs to a node with a different id",
    kept: "nothing was written",
    todo: "start with the original node id, or with an empty directory",
  },
  NODE_ID_COLLISION: {
    retryable: false,
    what: "another node already uses this node's 16-bit slot in the writer registry",
    kept: "nothing was encrypted under the slot, and the other nodes are not affected",
    todo: "start with another --node-id and an empty data directory",
  },
  EPOCH_EXHAUSTED: {
    retryable: false,
    what: "this node has run out of incarnation numbers (one per start) under a key",
    kept: "no nonce was reused",
    todo:
      "if another node serves, run `strongroom keys rotate storage` and `strongroom keys rotate " +
      "log` there. Otherwise restore the backup with another --node-id. Feature level 3 has no " +
      "such limit",
  },
  WRITER_CLONED: {
    retryable: false,
    what: "another process registered this incarnation of the node: the data directory was copied",
    kept: "this process encrypted nothing, and the other nodes are not affected",
    todo: "stop the copy, or start it with its own node id and data directory",
  },
  WRITER_ROLLED_BACK: {
    retryable: false,
    what: "the writer registry has a newer incarnation of this node: its data is an old copy",
    kept: "this process encrypted nothing, and the other nodes are not affected",
    todo: "start with the newest data directory, or with an empty one and a new node id",
  },
  WRITER_SESSION_TAKEN: {
    retryable: true,
    what: "the random session id generated at startup is already in use",
    kept: "this process encrypted nothing",
    todo: "restart the node, which will generate a new session id",
  },
  WRITER_SUPERSEDED: {
    retryable: false,
    what: "a newer process with the same node id has taken over",
    kept: "no entry of this process is applied after the first entry of the newer process",
    todo: "stop one of the two processes",
  },
  SIDECAR_MISSING: {
    retryable: false,
    what: "encryption/keys.json is missing and cannot be rebuilt from the store and the log",
    kept: "nothing was changed",
    todo: "restore the whole data directory from a backup",
  },
  NODE_ID_UNKNOWN: {
    retryable: false,
    what: "encryption/keys.json is missing, and no other file contains the node id",
    kept: "nothing was changed",
    todo: "start with --node-id and the previous id of the node",
  },
  SIDECAR_DISK_FULL: {
    retryable: true,
    what: "the disk is full, so encryption/keys.json cannot be written",
    kept: "nothing was changed, and the current keys stay in use",
    todo:
      "free some disk space; pending operations will then resume, and rejected ones can be " +
      "retried",
  },
  SIDECAR_UNREADABLE: {
    retryable: false,
    what: "encryption/keys.json is not a valid keyring file",
    kept: "the file was not changed",
    todo: "restore the file from a backup, or rebuild it with `serve --rebuild-sidecar`",
  },
  SIDECAR_TAMPERED: {
    retryable: false,
    what: "encryption/keys.json was modified outside Strongroom",
    kept: "the file was not changed, and no key was opened",
    todo: "restore the file from a backup, or rebuild it with `serve --rebuild-sidecar`",
  },
  SIDECAR_FOREIGN: {
    retryable: false,
    what: "encryption/keys.json and the store belong to different clusters",
    kept: "nothing was changed",
    todo: "restore this node's file, or rebuild it with `serve --rebuild-sidecar`",
  },
  SIDECAR_NEWER: {
    retryable: false,
    what: "encryption/keys.json is newer than the log and the store, so writes or keys are missing",
    kept: "nothing was changed",
    todo:
      "restore the log, the store and encryption/keys.json from the same backup; to accept the " +
      "older data of a single node, move encryption/keys.json to a safe place",
  },
  SIDECAR_OLDER: {
    retryable: false,
    what: "encryption/keys.json is missing or outdated, and a key of the store was not found",
    kept: "nothing was changed",
    todo:
      "restore the encryption/keys.json of this store from a backup; in a cluster, start the " +
      "other nodes and try again, and empty this data directory only if one of them is serving",
  },
  SIDECAR_CONFLICT: {
    retryable: false,
    what: "encryption/keys.json and the store contain different key histories",
    kept: "nothing was changed",
    todo: "restore the log, the store and encryption/keys.json from the same backup",
  },
  SIDECAR_OTHER_NODE: {
    retryable: false,
    what: "encryption/keys.json and the store belong to different nodes",
    kept: "nothing was changed",
    todo: "restore this node's file, or rebuild it with `serve --rebuild-sidecar`",
  },
  CONTROL_RECORDS_DAMAGED: {
    retryable: false,
    what: "the store's control records are corrupted or contradict each other",
    kept: "nothing was changed",
    todo: "run `strongroom verify` and restore the data directory from a backup",
  },
  CONTROL_ENTRY_UNDECODABLE: {
    retryable: false,
    what: "a control entry of the log cannot be decoded",
    kept: "the node stopped before the entry and changed nothing",
    todo: "use the Strongroom version that wrote the entry, or restore the log from a backup",
  },
  CONTROL_KEY_UNAVAILABLE: {
    retryable: true,
    what: "a control entry is signed with a log key that this node could not unwrap",
    kept: "the node stopped before the entry and changed nothing",
    todo: "configure a KEK that unwraps the key, then start the node again",
  },
  CONTROL_ALREADY_BOOTSTRAPPED: {
    retryable: false,
    what: "the cluster already has its keys",
    kept: "the existing keys were not changed",
    todo: "start the node normally: it uses the existing keys",
  },
  CONTROL_NOT_BOOTSTRAPPED: {
    retryable: false,
    what: "the cluster has no keys yet",
    kept: "nothing was changed",
    todo: "run `strongroom encryption bootstrap` first",
  },
  CONTROL_KEY_IDS_NOT_DISTINCT: {
    retryable: false,
    what: "two keys in one log entry have the same id",
    kept: "the keyring was not changed",
    todo: "use a different id for each key",
  },
  CONTROL_KEY_UNKNOWN: {
    retryable: false,
    what: "the keyring has no key with this id",
    kept: "the keyring was not changed",
    todo: "look up the ids with `strongroom status`",
  },
  CONTROL_KEY_ID_TAKEN: {
    retryable: false,
    what: "another key already has this id",
    kept: "the keyring was not changed",
    todo: "use a new id for the key",
  },
  CONTROL_KEY_FENCED: {
    retryable: false,
    what: "the key is fenced or retired",
    kept: "the keyring was not changed",
    todo: "use the active key",
  },
  CONTROL_KEY_NOT_ACTIVE: {
    retryable: false,
    what: "the key is no longer the active one",
    kept: "the keyring was not changed",
    todo: "use the active key, or rotate to a new one",
  },
  CONTROL_KEY_ACTIVE: {
    retryable: false,
    what: "the key is currently active",
    kept: "the keyring was not changed",
    todo: "rotate to a new key first",
  },
  CONTROL_KEY_NOT_FENCED: {
    retryable: false,
    what: "a key must be fenced before it is retired",
    kept: "the keyring was not changed",
    todo: "fence the key, wait for its rewrite to finish, then retire it",
  },
  CONTROL_KEY_PURPOSE: {
    retryable: false,
    what: "the key has the wrong purpose for this change",
    kept: "the keyring was not changed",
    todo: "look up the purposes with `strongroom status`",
  },
  CONTROL_ACTIVE_CHANGED: {
    retryable: false,
    what: "the active key changed while the request was waiting",
    kept: "the keyring was not changed",
    todo: "check `strongroom status`: another operator may have rotated the key",
  },
  CONTROL_WRAPS_CHANGED: {
    retryable: false,
    what: "the wrapped copies of the key changed while the request was waiting",
    kept: "the keyring was not changed",
    todo: "check `strongroom status`, then repeat the change",
  },
  CONTROL_KEYRING_FULL: {
    retryable: false,
    what: "the keyring has no room for more keys",
    kept: "the keyring was not changed, and the active keys stay in use",
    todo:
      "retire old keys with `strongroom keys retire ID`, or all at once with `strongroom erase " +
      "--wait`. If that makes no room, import the data into a new database",
  },
  CONTROL_REGISTRATION_FOREIGN: {
    retryable: false,
    what: "a writer registration refers to a key from a different entry",
    kept: "nothing was changed",
    todo: "propose the registration in its own entry",
  },
  CONTROL_REGISTRATION_REPEATED: {
    retryable: false,
    what: "a log entry registers the same writer slot twice",
    kept: "nothing was changed",
    todo: "propose each registration once",
  },
  CONTROL_CUTOVER_INVALID: {
    retryable: false,
    what: "encryption cannot be enabled at this log index",
    kept: "nothing was changed",
    todo: "propose the cutover as an entry of the log",
  },
  CONTROL_CUTOVER_ORDER: {
    retryable: false,
    what: "the steps of the migration to encryption were run in the wrong order",
    kept: "nothing was changed",
    todo: "run bootstrap, enable-storage, `keys rewrite 0 --wait` and enable-log, in this order",
  },
  CONTROL_MEMBER_INCAPABLE: {
    retryable: false,
    what: "a cluster member does not support the feature that would be enabled",
    kept: "nothing was changed",
    todo: "run `strongroom encryption capability` and fix what it reports for that member",
  },
  CONTROL_FEATURE_UNKNOWN: {
    retryable: false,
    what: "the log requires a feature level that this version does not support",
    kept: "the node stopped before the entry and changed nothing",
    todo: "start the node with the newer version",
  },
  FEATURE_LEVEL_UNSUPPORTED: {
    retryable: false,
    what: "this version of Strongroom does not support the feature level of the database",
    kept: "the data was not changed",
    todo: "start a version that supports this level; see docs/operations/upgrade.md",
  },
  FEATURE_LEVEL_TOO_LOW: {
    retryable: false,
    what: "the command needs a higher feature level than the database has",
    kept: "the command was not executed",
    todo: "run `strongroom upgrade` once all nodes are running the new version",
  },
  SCRIPT_NEEDS_UPGRADE: {
    retryable: false,
    what: "at feature level 1, a script could read JSON documents that this user may only write",
    kept: "the script was not executed",
    todo:
      "run `strongroom upgrade`, or change the user with " +
      "`ACL SETUSER name -json.arrtrim -json.clear -json.del -json.forget`",
  },
  UPGRADE_NEEDS_KEYS: {
    retryable: false,
    what: "an unencrypted database has no key to authenticate a change of its feature level",
    kept: "the database keeps working at its current level",
    todo: "encrypt it first (docs/operations/plaintext-to-sealed.md), then repeat the command",
  },
  UPGRADE_REFUSED: {
    retryable: true,
    what: "some nodes have not confirmed that they support the new feature level",
    kept: "that node's group is still at the old level, so you can still return to the old version",
    todo:
      "upgrade that node, or stop it and run `strongroom cluster remove NODE`, then repeat the " +
      "command",
  },
  CONTROL_FEATURE_BACKWARDS: {
    retryable: false,
    what: "the feature level cannot be lowered",
    kept: "nothing was changed",
    todo: "keep the current feature level",
  },
  REWRITE_BEFORE_CUTOVER: {
    retryable: false,
    what: "plaintext data cannot be rewritten before storage encryption is enabled",
    kept: "nothing was changed",
    todo: "run `strongroom encryption enable-storage` first",
  },
  REWRITE_NOT_FOUND: {
    retryable: false,
    what: "no rewrite of this key is running or paused",
    kept: "nothing was changed",
    todo: "check `strongroom keys status`, or start a rewrite with `strongroom keys rewrite`",
  },
  REWRITE_RATE: {
    retryable: false,
    what: "the rewrite rate must be a whole number of bytes per second, or 0 for no limit",
    kept: "nothing was changed",
    todo: "use a rate such as 33554432",
  },
  CLEARING_INCOMPLETE: {
    retryable: true,
    what: "some files containing obsolete data could not be deleted",
    kept: "all current data is intact",
    todo:
      "repeat the command; if it fails again, start any stopped nodes, and check the log for " +
      "corrupted files or a full disk",
  },
} as const satisfies Record<string, ErrorRow>;
