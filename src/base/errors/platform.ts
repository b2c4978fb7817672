/**
 * Error codes of the operating system layer.
 * @module
 */
import type { ErrorRow } from "./row.ts";

export const platformErrors = {
  DESTINATION_INVALID: {
    retryable: false,
    what: "the name of the backup's destination is not valid",
    kept: "nothing was read or written",
    todo: "give --backup a directory or s3://BUCKET/PATH",
  },
  DESTINATION_DRIVER_MISSING: {
    retryable: false,
    what: "the client for S3 is not installed, or too old",
    kept: "nothing was read or written",
    todo: "install the package next to Strongroom, with the command in the message",
  },
  DESTINATION_UNREACHABLE: {
    retryable: true,
    what: "the backup's destination does not answer",
    kept: "objects that were stored before are not affected",
    todo: "check the network and the service, or that the directory is mounted",
  },
  DESTINATION_REFUSED: {
    retryable: false,
    what: "the backup's destination refuses the request",
    kept: "objects that were stored before are not affected",
    todo:
      "check that the bucket exists, and the credentials, the region and the endpoint, " +
      "or the permissions of the directory",
  },
  DESTINATION_FULL: {
    retryable: true,
    what: "the backup's destination has no space left",
    kept: "objects that were stored before are not affected",
    todo: "add space, or remove old backups with `strongroom backup prune`",
  },
  DESTINATION_UNSUITABLE: {
    retryable: false,
    what: "the backup's destination cannot refuse to overwrite an object",
    kept: "no backup was written there",
    todo: "use a service that supports `If-None-Match: *`, or a file system with hard links",
  },
  DISK_LOCK_UNSUPPORTED: {
    retryable: false,
    what: "the data directory cannot be locked against a second process",
    kept: "nothing was opened or changed",
    todo: "install a C compiler, or install util-linux (it contains `flock`), then start again",
  },
  DISK_PROC_MISSING: {
    retryable: false,
    what: "without /proc, files in an untrusted directory cannot be opened safely",
    kept: "nothing was opened or changed",
    todo: "mount /proc in this container or chroot",
  },
  STATE_DIR_UNUSABLE: {
    retryable: false,
    what: "the state directory or a file in it cannot be created, read or written",
    kept: "no data was opened or changed",
    todo:
      "set --state-dir (`stateDir` in the library) to a directory outside the data directory " +
      "that only the user of the node can write",
  },
} as const satisfies Record<string, ErrorRow>;
