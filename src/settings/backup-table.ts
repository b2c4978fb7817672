/**
 * The settings of the continuous backup.
 * @module
 */
import { addressingStyles, sseAlgorithms } from "../platform/objects/bucket-options.ts";
import { dayMs, type Section } from "./spec.ts";

export const backupSettings = {
  backup: {
    kind: "text",
    placeholder: "place",
    default: undefined,
    help: "keep a continuous, encrypted backup in this directory, or at s3://BUCKET/PATH",
    see: "backup.md#set-up-a-continuous-backup",
    node: true,
    library: true,
  },
  "backup-endpoint": {
    kind: "text",
    placeholder: "url",
    default: undefined,
    defaultText: "AWS_ENDPOINT_URL, or Amazon S3",
    help: "address of an S3-compatible service",
    node: true,
    library: true,
  },
  "backup-addressing": {
    kind: "choice",
    choices: addressingStyles,
    default: "auto",
    help: "use path-style or virtual-hosted-style bucket URLs; auto follows the AWS profile",
    node: true,
    library: true,
  },
  "backup-sse": {
    kind: "choice",
    choices: sseAlgorithms,
    default: "none",
    help: "server-side encryption to request for each upload, if the bucket's policy requires it",
    node: true,
    library: true,
  },
  "backup-sse-key": {
    kind: "text",
    placeholder: "key",
    default: undefined,
    help: "id or ARN of the KMS key for --backup-sse aws:kms",
    defaultText: "the bucket's key",
    node: true,
    library: true,
  },
  "backup-append-only": {
    kind: "switch",
    default: false,
    help: "never delete at the destination; `backup cleanup` does that with other credentials",
    see: "backup.md#credentials-that-may-not-delete",
    node: true,
    library: true,
  },
  "backup-keep": {
    kind: "duration",
    retention: true,
    min: 1000,
    max: 3650 * dayMs,
    default: 7 * dayMs,
    help: "retention period for point-in-time recovery",
    node: true,
    library: true,
  },
  "backup-hold": {
    kind: "size",
    min: 0,
    max: 2 ** 44,
    default: 2 ** 30,
    help: "amount of log to retain while the destination is down; beyond it the backup has a gap",
    see: "backup.md#when-the-destination-fails",
    node: true,
    library: true,
  },
  "backup-new-timeline": {
    kind: "switch",
    default: false,
    help: "start even if the backup has newer data, and begin a new timeline next to it",
    see: "backup.md#old-copies-and-clones",
    node: true,
    library: true,
  },
  "backup-required": {
    kind: "switch",
    default: false,
    help: "refuse to start if the destination does not respond within 5 seconds",
    node: true,
    library: true,
  },
} as const satisfies Section;
