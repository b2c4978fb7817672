/**
 * Opens the object store for a destination. S3 uses the same variables and profiles as the AWS
 * tools: https://docs.aws.amazon.com/sdkref/latest/guide/environment-variables.html
 * @module
 */

import { resolve } from "node:path";
import { StrongroomError } from "../../base/errors.ts";
import { followingAuthorities } from "../net/agents.ts";
import { awsSettings } from "../net/aws-settings.ts";
import type { Environment } from "../process/variables.ts";
import { blockingFiles } from "../volumes/file-calls.ts";
import { systemVolumes } from "../volumes/volumes.ts";
import { addressingStyles, type BucketOptions } from "./bucket-options.ts";
import { DirectoryObjects } from "./directory.ts";
import type { ObjectStore } from "./objects.ts";
import { type S3Destination, S3Objects } from "./s3.ts";
import { credentialsIn } from "./s3-credentials.ts";

/** It may contain credentials, so only `url` may be logged. */
type Destination = { readonly kind: "directory"; readonly url: string } | S3Destination;

interface DestinationOptions extends BucketOptions {
  /** Defaults to the process's environment. The credentials are removed from it. */
  readonly environment?: Environment;
}

const invalid = (why: string) => new StrongroomError("DESTINATION_INVALID", why);

/**
 * Must be called on the main thread, whose environment the AWS KMS client shares, and before a
 * node has started, because it blocks on the AWS files.
 * @param url - A directory, or `s3://BUCKET/PATH`.
 * @throws DESTINATION_INVALID.
 */
export function parseDestination(url: string, options: DestinationOptions = {}): Destination {
  if (url === "") throw invalid("it is empty");
  const scheme = /^([a-z][a-z0-9+.-]*):\//i.exec(url)?.[1];
  if (scheme === undefined) return { kind: "directory", url: resolve(url) };
  if (scheme !== "s3") throw invalid(`${scheme}:// is not supported`);
  // The message does not quote the text, which may contain a password.
  const [, bucket, rest = ""] = /^s3:\/\/([\w][\w.-]*)(\/[^?#]*)?$/.exec(url) ?? [];
  const parts = rest.split("/").filter((part) => part !== "");
  if (bucket === undefined || parts.some((part) => part === "." || part === ".."))
    throw invalid("expected s3://BUCKET/PATH, without credentials or options");
  const { environment = process.env } = options;
  const settings = awsSettings(environment, blockingFiles);
  const endpoint = options.backupEndpoint || settings.s3Endpoint;
  if (endpoint !== null && !(/^https?:\/\/[^@]+$/.test(endpoint) && URL.canParse(endpoint)))
    throw invalid("the endpoint must be https://HOST[:PORT] or http://HOST[:PORT]");
  return {
    kind: "s3",
    url: ["s3:/", bucket, ...parts].join("/"),
    bucket,
    path: parts.map((part) => `${part}/`).join(""),
    region: settings.region ?? "us-east-1",
    endpoint,
    usesPathStyle: usesPathStyle(options, settings.s3Addressing, endpoint),
    encryption: encryptionOf(options),
    connection: { environment, ...authoritiesIn(settings.caBundle) },
    credentials: credentialsIn(environment),
  };
}

/** Most services other than Amazon S3 have no DNS name for each bucket. */
function usesPathStyle(
  { backupAddressing = "auto" }: BucketOptions,
  ofProfile: string | null,
  endpoint: string | null,
): boolean {
  const style = backupAddressing === "auto" ? (ofProfile ?? "auto") : backupAddressing;
  if (!addressingStyles.some((one) => one === style))
    throw invalid(`addressing_style in the AWS profile must be ${addressingStyles.join(", ")}`);
  return style === "auto" ? endpoint !== null : style === "path";
}

function encryptionOf(options: BucketOptions): S3Destination["encryption"] {
  const { backupSse = "none", backupSseKey } = options;
  if (backupSseKey && !backupSse.startsWith("aws:kms"))
    throw invalid("backup-sse-key requires backup-sse to be aws:kms or aws:kms:dsse");
  if (backupSse === "none") return {};
  return { ServerSideEncryption: backupSse, ...(backupSseKey && { SSEKMSKeyId: backupSseKey }) };
}

function authoritiesIn(caBundle: string | null) {
  try {
    if (caBundle === null) return {};
    const read = async () => (await systemVolumes.read(caBundle)).bytes.toString("latin1");
    return followingAuthorities(blockingFiles.read(caBundle).bytes.toString("latin1"), read);
  } catch (error) {
    throw invalid(`the AWS CA bundle ${caBundle} cannot be read: ${Object(error).code}`);
  }
}

/** Does not make any requests or create anything. @throws DESTINATION_INVALID. */
export function openObjectStore(url: string, options?: DestinationOptions): ObjectStore {
  const destination = parseDestination(url, options);
  return destination.kind === "s3"
    ? new S3Objects(destination)
    : new DirectoryObjects(destination.url);
}
