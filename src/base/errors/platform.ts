/**
 * Error codes for the operating system layer.
 * @module
 */
import type { ErrorRow } from "./row.ts";

export const platformErrors = {
  DESTINATION_INVALID: {
    retryable: false,
    what: "the backup destination is not valid",
    kept: "nothing was read or written",
    todo: "pass a directory or s3://BUCKET/PATH to --backup",
  },
  DESTINATION_DRIVER_MISSING: {
    retryable: false,
    what: "the S3 client package is not installed or is too old",
    kept: "nothing was read or written",
    todo: "install the package next to Strongroom, using the command in the message",
  },
  DESTINATION_UNREACHABLE: {
    retryable: true,
    what: "the backup destination is not responding",
    kept: "objects that were stored before are not affected",
    todo: "check the network and the service, or that the directory is mounted",
  },
  DESTINATION_REFUSED: {
    retryable: false,
    what: "the backup destination rejected the request",
    kept: "objects that were stored before are not affected",
    todo:
      "check that the bucket exists and that the credentials, region and endpoint are correct; " +
      "for a directory, check its permissions",
  },
  DESTINATION_FULL: {
    retryable: true,
    what: "the backup destination is out of space",
    kept: "objects that were stored before are not affected",
    todo: "add space, or remove old backups with `strongroom backup prune`",
  },
  DESTINATION_UNSUITABLE: {
    retryable: false,
    what:
      "the backup destination does not support conditional writes, so objects could be " +
      "overwritten",
    kept: "no backup was written there",
    todo: "use a service that supports `If-None-Match: *`, or a file system with hard links",
  },
  DISK_LOCK_UNSUPPORTED: {
    retryable: false,
    what: "the data directory cannot be locked against a second process",
    kept: "nothing was opened or changed",
    todo: "install a C compiler, or install util-linux (which provides `flock`), then start again",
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
      "that only the node's user can write to",
  },
} as const satisfies Record<string, ErrorRow>;
