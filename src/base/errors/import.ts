/**
 * Error codes for `strongroom import`.
 * @module
 */
import type { ErrorRow } from "./row.ts";

export const importErrors = {
  IMPORT_DATA_DAMAGED: {
    retryable: false,
    what: "the source data is corrupted or incomplete",
    kept: "the source was not changed, and the target keeps the keys that were already imported",
    todo:
      "check a file with redis-check-rdb or redis-check-aof and copy it again, then repeat the " +
      "command",
  },
  IMPORT_INEXACT: {
    retryable: false,
    what: "the lines above list data that cannot be imported exactly as it is in the source",
    kept:
      "the source was not changed, and the target has all other data, unless " +
      "you passed --check",
    todo: "check whether these differences matter; pass --skip-unsupported to accept them",
  },
  IMPORT_DATA_UNSUPPORTED: {
    retryable: false,
    what: "the source contains data that Strongroom cannot store",
    kept: "the source was not changed, and the target keeps the keys that were already imported",
    todo:
      "--check lists all such keys. Remove them from the source, or repeat the command with " +
      "--skip-unsupported to continue without them (add --flush if some keys were already " +
      "loaded)",
  },
  IMPORT_FORMAT_UNKNOWN: {
    retryable: false,
    what: "the source uses an encoding that this version cannot read",
    kept: "the source was not changed, and the target keeps the keys that were already imported",
    todo:
      "import from the running server with --method scan --flush, which copies such keys with " +
      "ordinary commands if that loses nothing, and otherwise lists them. Load a file into a " +
      "server first, which also shows if it is corrupted",
  },
  IMPORT_CHECK_FAILED: {
    retryable: false,
    what: "the import would not succeed",
    kept: "nothing was changed",
    todo: "fix the problems that the command listed, then run the check again",
  },
  IMPORT_DIFFERS: {
    retryable: false,
    what: "the target differs from the source",
    kept: "the comparison changed nothing",
    todo:
      "the output lists the first 1000 differences. Writes to either side since the import " +
      "would explain them. Otherwise keep the source and import again with --flush",
  },
  IMPORT_SLOTS_MOVED: {
    retryable: false,
    what: "hash slots are being migrated in the source or the target, so keys could be missed",
    kept: "the source was not changed, and the target keeps what was already imported",
    todo: "wait for the resharding to finish, then restart the import with --flush",
  },
  IMPORT_CHANGES_MISSING: {
    retryable: false,
    what:
      "the source no longer has the changes made since the interruption, or it is a different " +
      "server",
    kept: "the source was not changed, and the target has all changes up to the interruption",
    todo:
      "check the address, and that the source still has its data after a restart. Then restart " +
      "the import with --flush. If its data is lost, keep the target's with --without-source",
  },
  IMPORT_PSYNC_REFUSED: {
    retryable: false,
    what: "the source does not let the import act as a replica",
    kept: "nothing was changed",
    todo: "repeat the command without --method psync, so that it reads the keys with SCAN",
  },
  IMPORT_NO_CHANGE_FEED: {
    retryable: false,
    what:
      "the source allows neither PSYNC nor CLIENT TRACKING and sends no keyspace notifications, " +
      "so the import cannot follow its writes",
    kept: "the source was not changed, and the target keeps what was already imported",
    todo:
      "set `notify-keyspace-events` to EA in the service's settings, and let the import's user " +
      "subscribe to all channels and write keys of all types that begin with strongroom:import. " +
      "Or stop all writes for the whole copy, and repeat the command with --finish",
  },
  IMPORT_COMMANDS_MISSING: {
    retryable: false,
    what: "clients of the source have used commands that the target does not have",
    kept: "nothing was changed, and the data can still be imported",
    todo:
      "change the programs that send the listed commands. If only tools or the hosting service " +
      "send them, repeat the check with --skip-unsupported",
  },
  IMPORT_DUMP_REFUSED: {
    retryable: true,
    what: "the import needs to reread some keys, but the source denies access to them",
    kept: "the source was not changed, and the target keeps what was already imported",
    todo:
      "allow the import's user to read all keys with SELECT, MULTI, EXEC, DUMP and PEXPIRETIME " +
      "(Redis 6: PTTL and TIME), then repeat the command to continue. If a value is larger " +
      "than 512 MiB, start over with --flush",
  },
  IMPORT_TARGET_LIMITED: {
    retryable: false,
    what: "the target's maxmemory setting would evict or reject imported keys",
    kept: "nothing was changed",
    todo:
      "run `CONFIG SET maxmemory 0` on each group of the target, repeat the command, and set the " +
      "limit again when the import is complete",
  },
  IMPORT_TARGET_TOO_SMALL: {
    retryable: false,
    what: "the source does not fit into the target",
    kept: "nothing was changed",
    todo: "give the target's nodes more memory or disk space, or add a group",
  },
  IMPORT_SOURCE_FAILED: {
    retryable: true,
    what: "the source cannot be read",
    kept: "the source was not changed, and the target keeps what was already imported",
    todo:
      "fix the cause, then repeat the command, which resumes where possible. If the source is " +
      "permanently gone, add --without-source, so that the imported keys can expire",
  },
  IMPORT_TARGET_FAILED: {
    retryable: true,
    what: "the target did not accept the data",
    kept: "the source was not changed, and the target keeps what was already imported",
    todo: "fix the cause, then repeat the command, which resumes where possible",
  },
  IMPORT_TARGET_FOREIGN: {
    retryable: false,
    what: "the target is not a Strongroom node, and may be the old server",
    kept: "nothing was changed",
    todo: "specify the Strongroom node with --to redis://HOST:PORT",
  },
  IMPORT_TARGET_FILLED: {
    retryable: false,
    what: "the target already contains data",
    kept: "nothing was changed",
    todo:
      "import into an empty node, or repeat the command with --flush to delete all data of the " +
      "target first; for an RDB file, --merge keeps the other keys. If an earlier command has " +
      "completed this import, do not repeat it, because --flush would delete newer writes",
  },
  IMPORT_TAKEN_OVER: {
    retryable: false,
    what:
      "another `strongroom import` is running against the same target or has finished this " +
      "import",
    kept: "this command has stopped, and the target has all its changes",
    todo: "continue with the other command, or find out who started it",
  },
  IMPORT_UNFINISHED: {
    retryable: true,
    what: "an import into this database has not finished, so its data is not final",
    kept: "the command was not executed",
    todo:
      "repeat `strongroom import`, with --finish if its source is a running server, or with " +
      "--without-source if the source is gone. To try out reads before that, send READONLY",
  },
  IMPORT_SOURCE_CHANGES: {
    retryable: true,
    what: "the source is still receiving writes, so the target cannot replace it yet",
    kept: "the target has all writes so far, and the import can continue",
    todo:
      "stop all writers, including workers that wait for jobs, or run `CLIENT PAUSE 300000 " +
      "WRITE` on the source, then repeat the command",
  },
  IMPORT_INTERRUPTED: {
    retryable: true,
    what: "the import was interrupted",
    kept: "the target keeps what was already imported",
    todo: "repeat the command to continue",
  },
} as const satisfies Record<string, ErrorRow>;
