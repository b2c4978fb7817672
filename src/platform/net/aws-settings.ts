/**
 * Reads the settings that the AWS CLI honours but the SDK for JavaScript ignores, or does not
 * reveal to its caller. Variables take precedence over the profile in the shared configuration
 * file. See the AWS SDKs and Tools Reference Guide, "Shared config and credentials files".
 * @module
 */

import { join } from "node:path";
import { isStrongroomError } from "../../base/errors.ts";
import type { BlockingFiles, Volumes } from "../../base/ports.ts";
import { type Environment, readVariable } from "../process/variables.ts";

/** Each field is null if it is not set. */
interface AwsSettings {
  readonly region: string | null;
  /** Path of a PEM file that replaces the default certificate authorities. */
  readonly caBundle: string | null;
  readonly s3Endpoint: string | null;
  /** Set for that service alone. */
  readonly kmsEndpoint: string | null;
  readonly stsEndpoint: string | null;
  /** Set for all services. */
  readonly genericEndpoint: string | null;
  /** One of `path`, `virtual` or `auto`. The value is not validated. */
  readonly s3Addressing: string | null;
}

/** @returns the values by `SECTION/name`, and nested ones by `SECTION/parent.name`. */
function parseConfig(text: string): Map<string, string> {
  const values = new Map<string, string>();
  let section = "";
  let parent = { name: "", indent: Number.POSITIVE_INFINITY };
  for (const written of text.split(/\r?\n/)) {
    const line = written.replace(/(^|\s)[#;].*/, "").trimEnd();
    const header = /^\s*\[(.*)\]/.exec(line);
    if (header !== null) {
      section = header[1].trim().replaceAll('"', "").replace(/\s+/, " ");
      if (section === "default") section = "profile default";
      parent = { name: "", indent: Number.POSITIVE_INFINITY };
    }
    const [, space = "", name, value] = /^(\s*)([\w-]+)\s*=\s*(.*)$/.exec(line) ?? [];
    if (name === undefined) continue;
    const isNested = space.length > parent.indent;
    if (value !== "") values.set(`${section}/${isNested ? `${parent.name}.` : ""}${name}`, value);
    if (!isNested)
      parent = { name, indent: value === "" ? space.length : Number.POSITIVE_INFINITY };
  }
  return values;
}

/** As in the AWS tools, a file that cannot be read is treated as empty. */
function readConfig(path: string, files: BlockingFiles): Map<string, string> {
  try {
    return parseConfig(files.read(path).bytes.toString("utf8"));
  } catch {
    return new Map();
  }
}

/** @param profile - Overrides AWS_PROFILE. */
export function awsSettings(
  environment: Environment,
  files: BlockingFiles,
  profile: string | null = null,
): AwsSettings {
  const variable = (...names: string[]) => readVariable(environment, names);
  const inHome = (path: string | null) =>
    path?.startsWith("~/") ? join(variable("HOME") ?? "/", path.slice(2)) : path;
  const config = readConfig(
    inHome(variable("AWS_CONFIG_FILE") ?? "~/.aws/config") as string,
    files,
  );
  const section = `profile ${profile ?? variable("AWS_PROFILE") ?? "default"}`;
  const setting = (name: string) => config.get(`${section}/${name}`) ?? null;
  const ignoresEndpoints =
    variable("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS") ?? setting("ignore_configured_endpoint_urls");
  const endpoint =
    variable("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL") ??
    config.get(`services ${setting("services")}/s3.endpoint_url`) ??
    setting("endpoint_url");
  const endpointOf = (service: string): string | null => {
    if (ignoresEndpoints?.toLowerCase() === "true") return null;
    const inProfile = config.get(`services ${setting("services")}/${service}.endpoint_url`);
    return variable(`AWS_ENDPOINT_URL_${service.toUpperCase()}`) ?? inProfile ?? null;
  };
  return {
    kmsEndpoint: endpointOf("kms"),
    stsEndpoint: endpointOf("sts"),
    genericEndpoint: variable("AWS_ENDPOINT_URL") ?? setting("endpoint_url"),
    region: variable("AWS_REGION", "AWS_DEFAULT_REGION") ?? setting("region"),
    caBundle: inHome(variable("AWS_CA_BUNDLE") ?? setting("ca_bundle")),
    s3Endpoint: ignoresEndpoints?.toLowerCase() === "true" ? null : endpoint,
    s3Addressing: setting("s3.addressing_style"),
  };
}

/**
 * The SDK reads the token of a web identity with a blocking call whenever it renews its
 * credentials. Call this before each request, so that the volume has just responded.
 * @throws VOLUME_STALLED. The SDK reports any other problem with the file.
 */
export async function probeWebIdentity(environment: Environment, volumes: Volumes): Promise<void> {
  const path = readVariable(environment, ["AWS_WEB_IDENTITY_TOKEN_FILE"]);
  if (path === null) return;
  try {
    (await volumes.read(path)).bytes.fill(0);
  } catch (error) {
    if (isStrongroomError(error, "VOLUME_STALLED")) throw error;
  }
}
