/**
 * Opens the object store for a destination. S3 uses the same environment variables as the AWS
 * tools: https://docs.aws.amazon.com/sdkref/latest/guide/environment-variables.html
 * @module
 */
import { resolve } from "node:path";
import { StrongroomError } from "../../base/errors.ts";
import { readVariable, takeVariable } from "../process/variables.ts";
import { DirectoryObjects } from "./directory.ts";
import type { ObjectStore } from "./objects.ts";
import { type S3Destination, S3Objects } from "./s3.ts";

/**
 * Plain data, so that a worker thread can receive it. It may contain credentials: log only `url`.
 */
export type Destination = { readonly kind: "directory"; readonly url: string } | S3Destination;

interface DestinationOptions {
  /** Defaults to the process's environment. The credentials are removed from it. */
  readonly environment?: Record<string, string | undefined>;
  /** The value of `--backup-endpoint`. It overrides the environment. */
  readonly endpoint?: string | null | undefined;
}

const invalid = (why: string) => new StrongroomError("DESTINATION_INVALID", why);

/**
 * Must be called on the main thread, whose environment the AWS KMS client shares.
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
  const endpoint =
    options.endpoint || readVariable(environment, ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]);
  if (endpoint !== null && !(/^https?:\/\/[^@]+$/.test(endpoint) && URL.canParse(endpoint)))
    throw invalid("the endpoint must be https://HOST[:PORT] or http://HOST[:PORT]");
  return {
    kind: "s3",
    url: ["s3:/", bucket, ...parts].join("/"),
    bucket,
    path: parts.map((part) => `${part}/`).join(""),
    region: readVariable(environment, ["AWS_REGION", "AWS_DEFAULT_REGION"]) ?? "us-east-1",
    endpoint,
    credentials: credentialsIn(environment),
  };
}

function credentialsIn(environment: Record<string, string | undefined>) {
  const accessKeyId = takeVariable(environment, ["AWS_ACCESS_KEY_ID"]);
  const secretAccessKey = takeVariable(environment, ["AWS_SECRET_ACCESS_KEY"]);
  const sessionToken = takeVariable(environment, ["AWS_SESSION_TOKEN"]);
  if (accessKeyId === null || secretAccessKey === null) return null;
  return { accessKeyId, secretAccessKey, ...(sessionToken === null ? {} : { sessionToken }) };
}

/** Makes no requests and creates nothing. @throws DESTINATION_INVALID. */
export function openObjectStore(
  where: string | Destination,
  options?: DestinationOptions,
): ObjectStore {
  const destination = typeof where === "string" ? parseDestination(where, options) : where;
  return destination.kind === "s3"
    ? new S3Objects(destination)
    : new DirectoryObjects(destination.url);
}
