/**
 * The credentials for S3 from the AWS variables. Each of them may be in a file, which an operator
 * or Kubernetes replaces while the process runs.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import {
  type Environment,
  readVariableFile,
  secretBytesMax,
  takeVariable,
} from "../process/variables.ts";
import { blockingFiles } from "../volumes/file-calls.ts";
import { systemVolumes } from "../volumes/volumes.ts";
import type { S3Credentials, S3Destination } from "./s3.ts";

const names = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"] as const;

/** Does not block if the file's volume hangs. @throws VOLUME_STALLED, DESTINATION_REFUSED. */
async function reread(environment: Environment, name: string): Promise<string | null> {
  const subject = `${name}_FILE`;
  const path = environment[subject];
  if (path === undefined) return null;
  try {
    const options = { subject, isRegularOnly: true, bytesMax: secretBytesMax };
    const contents = await systemVolumes.read(path, options);
    try {
      return readVariableFile(environment, name, { ...blockingFiles, read: () => contents });
    } finally {
      contents.bytes.fill(0);
    }
  } catch (cause) {
    if (isStrongroomError(cause, "VOLUME_STALLED")) throw cause;
    const why = isStrongroomError(cause) ? cause.detail : `${subject}: ${Object(cause).code}`;
    throw new StrongroomError("DESTINATION_REFUSED", `the credentials cannot be read: ${why}`);
  }
}

/**
 * Removes the variables from the environment.
 * @returns null unless they are set. The first call of the result reads no file.
 * @throws CONFIG_UNREADABLE, CONFIG_INVALID.
 */
export function credentialsIn(environment: Environment): S3Destination["credentials"] {
  const first = names.map((name) => takeVariable(environment, [name], blockingFiles));
  if (first[0] === null || first[1] === null) return null;
  let calls = 0;
  return async (): Promise<S3Credentials> => {
    const files = calls++ === 0 ? [] : await Promise.all(names.map((n) => reread(environment, n)));
    const [accessKeyId, secretAccessKey, token] = first.map((text, at) => files[at] ?? text ?? "");
    return { accessKeyId, secretAccessKey, ...(token === "" ? {} : { sessionToken: token }) };
  };
}
