/**
 * Error codes for the operating system layer.
 * @module
 */
import type { ErrorRow } from "./row.ts";

export const platformErrors = {
  VOLUME_STALLED: {
    retryable: true,
    what: "a file cannot be reached",
    kept:
      "the node keeps serving with what it has read before. A file that was being replaced has " +
      "either its old or its new contents",
    todo: "repair the volume or its network file server, and then repeat the command",
  },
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
    todo:
      "check the network, the proxy and the service, or that the directory is mounted; " +
      "if it is permanently gone, restart the nodes with another --backup",
  },
  DESTINATION_REFUSED: {
    retryable: false,
    what: "the backup destination rejected the request",
    kept: "objects that were stored before are not affected",
    todo:
      "check that the bucket exists, that the credentials permit this operation, and that the " +
      "region, endpoint and --backup-addressing are correct; a bucket policy may require " +
      "--backup-sse; for a directory, check its permissions",
  },
  DESTINATION_UNTRUSTED: {
    retryable: false,
    what: "the backup destination's TLS certificate cannot be verified",
    kept: "the request was not sent, and objects that were stored before are not affected",
    todo:
      "add its authority to the system's certificate store or to AWS_CA_BUNDLE; if " +
      "the name does not match, check the endpoint and --backup-addressing",
  },
  DESTINATION_DELETE_DENIED: {
    retryable: false,
    what: "an old object may not be deleted from the backup destination",
    kept: "new writes are still backed up, but the old objects remain",
    todo:
      "run `strongroom backup cleanup` regularly with credentials that permit s3:DeleteObject; " +
      "a node that must never delete needs --backup-append-only",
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
      "the backup destination lacks conditional writes or ordered listings, so objects could be " +
      "overwritten or overlooked",
    kept: "no backup was written there",
    todo:
      "use a file system with hard links, or a service that supports `If-None-Match: *` and " +
      "lists names in order; see docs/operations/backup.md",
  },
  DISK_LOCK_UNSUPPORTED: {
    retryable: false,
    what: "the data directory cannot be locked against a second process",
    kept: "nothing was opened or changed",
    todo:
      "use a local file system. On Linux, also install a C compiler or the program `flock` " +
      "(util-linux)",
  },
  DISK_PROC_MISSING: {
    retryable: false,
    what: "without /proc, a directory that other users can write to cannot be read safely",
    kept: "nothing was opened or changed",
    todo:
      "make this user the directory's owner and run `chmod -R go-w` on it. On Linux, you can " +
      "mount /proc instead",
  },
  STATE_RECORD_DAMAGED: {
    retryable: false,
    what: "the state directory's record of a data directory is corrupted",
    kept: "no data was opened or changed",
    todo:
      "make sure that the data directory holds the right database and not an old copy, then " +
      "run `strongroom forget --data-dir DIR` and start again",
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
