/**
 * Error codes for the configuration and the command line.
 * @module
 */
import type { ErrorRow } from "./row.ts";

export const toolErrors = {
  CLIENT_CONNECT_FAILED: {
    retryable: true,
    what: "the client could not connect or log in",
    kept: "the command was not run",
    todo:
      "check that the node is running, and check its address, the user and the password; a TLS " +
      "port needs rediss://, and possibly --tls-ca, --tls-cert and --tls-key",
  },
  CLIENT_CONNECTION_LOST: {
    retryable: false,
    what: "the connection ended while the client was waiting for a reply",
    kept: "the command was not sent again",
    todo: "check whether a write has taken effect before you repeat it",
  },
  CLIENT_PASSWORD_MISSING: {
    retryable: false,
    what: "the server requires a password",
    kept: "no command was run",
    todo: "run the command in a terminal, or set STRONGROOM_USER_PASSWORD",
  },
  CONFIG_INVALID: {
    retryable: false,
    what: "a setting is not valid",
    kept: "nothing was opened or written",
    todo: "correct the setting; see `strongroom serve --help` and docs/operations/configuration.md",
  },
  MEMORY_TOO_SMALL: {
    retryable: false,
    what: "the memory limit is too low for a new database or machine, so the kernel would kill it",
    kept: "nothing was opened or written",
    todo: "raise the memory limit of the container (docs/operations/sizing.md#memory)",
  },
  CONFIG_UNWRITABLE: {
    retryable: false,
    what: "the configuration file cannot be replaced",
    kept: "the old file is complete, and the running node keeps its settings",
    todo: "give the node's user write access to the file's directory, or edit the file yourself",
  },
  CONFIG_UNREADABLE: {
    retryable: false,
    what: "a file named in the settings cannot be read",
    kept: "nothing was opened or written",
    todo: "correct the path or its permissions",
  },
  CONFIG_UNSAFE: {
    retryable: false,
    what:
      "other users can write to the configuration file, which controls where data " +
      "keys are sent",
    kept: "none of the file's settings were used",
    todo:
      "check the file's contents, make root or the node's user its owner, and remove write " +
      "permission for others (chmod go-w)",
  },
  AUDIT_LOG_UNUSABLE: {
    retryable: false,
    what: "the audit log cannot be written",
    kept: "the data was not changed",
    todo:
      "correct the path, or use another file outside the data directory with --audit-log PATH; " +
      "--audit-log off starts without an audit log",
  },
  AUDIT_LOG_UNREADABLE: {
    retryable: false,
    what: "the audit log cannot be read",
    kept: "nothing was changed",
    todo: "check the file and its volume, or pass the node's --state-dir or --audit-log",
  },
  AUDIT_LOG_UNAVAILABLE: {
    retryable: false,
    what: "the audit log of a node cannot be searched",
    kept: "nothing was changed",
    todo: "start or upgrade that node, or search a copy of its log with `audit who --file`",
  },
  AUDIT_RULE_REFUSED: {
    retryable: false,
    what: "the audit rules cannot be read or changed",
    kept: "the earlier key patterns are still recorded",
    todo: "remove the cause, and repeat the command; `strongroom audit rules` lists the rules",
  },
  ACL_FILE_UNUSABLE: {
    retryable: false,
    what: "the ACL file cannot be used",
    kept: "the users were not changed",
    todo:
      "correct the file or its path; it must exist (it may be empty) outside the data directory, " +
      "and ACL SAVE must be able to write to its directory",
  },
  DATA_DIR_AMBIGUOUS: {
    retryable: false,
    what: "the container has a volume with a database that the node would not use",
    kept: "the node did not start, and changed nothing",
    todo: "set STRONGROOM_DATA_DIR to the directory of the database that you want",
  },
  KEK_ON_DATA_VOLUME: {
    retryable: false,
    what: "the KEK file is on the container's data volume, so any copy of that could be decrypted",
    kept: "no database was created",
    todo: "move the file out of the volume, and mount it as a secret",
  },
  PASSWORD_NOT_CONFIGURED: {
    retryable: false,
    what: "no password is set, so protected mode would refuse the clients in other containers",
    kept: "no database was created",
    todo:
      "add STRONGROOM_REQUIREPASS to the environment, and give the clients that password. To " +
      "admit everyone who can reach the port, as Redis's image does, add `--protected-mode no` " +
      "to the command, or STRONGROOM_PROTECTED_MODE=no to the environment",
  },
  REDIS_FILES_NOT_IMPORTED: {
    retryable: false,
    what: "the container's volume holds Redis's data, which a new database would not contain",
    kept: "no database was created, and Redis's files are unchanged",
    todo:
      "with a volume at /data, start once with STRONGROOM_ACCEPT_RISK=redis-files, and run " +
      "`strongroom import PATH` before the application connects " +
      "(docs/replace-redis-in-compose.md). If you do not need the data, and no Redis uses the " +
      "files any more, delete them instead",
  },
  REDIS_FILES_OUTDATED: {
    retryable: false,
    what: "the node does not update Redis's old files, so a copy of them is not a backup",
    kept: "all acknowledged writes are on disk, in the node's own encrypted files",
    todo:
      "run `strongroom import PATH` if you have not imported them yet. Once no Redis uses them " +
      "any more, delete them, because they are plaintext. " +
      "Replace any job that copies them with --backup",
  },
  KEYGEN_FAILED: {
    retryable: false,
    what: "the key file could not be created",
    kept: "no existing file was changed",
    todo:
      "use a path where no file exists, in a directory that you can write to; `npm start` uses " +
      "~/.strongroom unless --kek specifies another key",
  },
  KEK_COPY_MISSING: {
    retryable: false,
    what: "the data directory contains data, but its default key file is missing",
    kept: "no new key was created, and the data was not changed",
    todo: "restore the key file from your copy, or pass the correct file with --kek",
  },
  CONFIRMATION_MISSING: {
    retryable: false,
    what: "this operation cannot be undone and requires confirmation",
    kept: "nothing was changed",
    todo: "repeat the command with --yes to confirm",
  },
  OUTPUT_FAILED: {
    retryable: false,
    what: "the command could not write its output, and has stopped",
    kept: "any change that it had already made remains in effect",
    todo: "free some space or redirect the output, and check the result before you repeat a change",
  },
  VERIFY_RUNNING: {
    retryable: true,
    what: "another process is using the data directory, so its files would change during the check",
    kept: "nothing was changed",
    todo: "try again once the node is serving, or verify a copy",
  },
  VERIFY_UNSAFE_FILE: {
    retryable: false,
    what: "the data directory contains a symbolic link, a named pipe or a device",
    kept: "it was not followed or opened, and no file was changed",
    todo: "remove it, or add --follow-links if you created the link yourself",
  },
  VERIFY_DAMAGED: {
    retryable: false,
    what: "stored data is corrupted, missing, or from different points in time",
    kept: "no file was changed",
    todo: "keep the directory, restore a backup to another one, and compare them",
  },
  VERIFY_PLAINTEXT: {
    retryable: false,
    what: "one of the search strings was found in plaintext in the data directory",
    kept: "no file was changed",
    todo: "find out when it was written: while encryption was off, or by another program",
  },
} as const satisfies Record<string, ErrorRow>;
