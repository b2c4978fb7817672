/**
 * Reads credential files for a KMS. Files are read again at each login, because agents replace
 * them. Credentials are never part of a KEK's name, because all users can see command lines.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { BlockingFiles, ReadStatus, Volumes } from "../../base/ports.ts";
import { fileText } from "../../base/text-file.ts";
import { isPrivate, judged } from "../../platform/disk/secret-file.ts";
import { type Environment, takeVariable } from "../../platform/process/variables.ts";
import { withFetchedFiles } from "../../platform/volumes/prefetch.ts";
import { shownPath } from "./shown-path.ts";

const secretBytesMax = 64 * 1024;
/** A bundle of all public authorities has about 200 KiB. */
const bundleBytesMax = 4 * 1024 * 1024;

/** Requirements for a credential file. */
interface SecretRules {
  /**
   * Permits read access for group and others, as needed for tokens provided by a platform such as
   * Kubernetes.
   */
  readonly shared: boolean;
  /** Default: 64 KiB. */
  readonly bytesMax?: number;
  /** See `fileText`. */
  readonly encoding?: "latin1";
}

/** The settings name no credentials, so unlike a missing file, this lasts until a restart. */
export class UnsetCredentials extends StrongroomError {
  constructor(detail: string) {
    super("KEK_CREDENTIALS", detail);
  }
}

/** A volume that hangs says nothing about its files, so it must not look like a revocation. */
export function unavailableIfStalled(error: unknown): unknown {
  if (!isStrongroomError(error, "VOLUME_STALLED")) return error;
  return new StrongroomError("KEK_UNAVAILABLE", error.detail, { cause: error });
}

/** `withFetchedFiles` for a KEK. @throws KEK_UNAVAILABLE, and the errors of `parse`. */
export function withKekFiles<T>(volumes: Volumes, parse: (files: BlockingFiles) => T): Promise<T> {
  return withFetchedFiles(volumes, parse).catch((error) => {
    throw unavailableIfStalled(error);
  });
}

/**
 * See `takeVariable`.
 * @throws also KEK_UNAVAILABLE; KEK_CREDENTIALS for a file that an agent may still have to write.
 */
export function takeSecret(
  { environment, volumes }: { readonly environment: Environment; readonly volumes: Volumes },
  name: string,
): Promise<string | null> {
  return withKekFiles(volumes, (files) => takeVariable(environment, [name], files)).catch(
    (error) => {
      if (!isStrongroomError(error, "CONFIG_UNREADABLE")) throw error;
      throw new StrongroomError("KEK_CREDENTIALS", error.detail);
    },
  );
}

/**
 * Returns the contents of a credential file without surrounding whitespace.
 * @throws KEK_CREDENTIALS if the file is missing or empty, or if other users can read or replace
 *   it; KEK_UNAVAILABLE.
 */
export async function readSecretText(
  volumes: Volumes,
  path: string,
  rules: SecretRules = { shared: false },
): Promise<string> {
  const { bytesMax = secretBytesMax } = rules;
  let bytes: Buffer;
  try {
    const file = await volumes.read(path, { bytesMax, isRegularOnly: true });
    bytes = judged(file, (status) => checkSecretFile(path, status, rules));
  } catch (error) {
    if (error instanceof StrongroomError) throw unavailableIfStalled(error);
    const code = String((error as NodeJS.ErrnoException | null)?.code ?? "unreadable");
    throw new StrongroomError("KEK_CREDENTIALS", `${shownPath(path)}: ${code}`);
  }
  let text: string;
  try {
    text = fileText(bytes, shownPath(path), rules.encoding).trim();
  } catch (error) {
    throw error instanceof StrongroomError
      ? new StrongroomError("KEK_CREDENTIALS", error.detail)
      : error;
  } finally {
    bytes.fill(0);
  }
  if (text === "") throw new StrongroomError("KEK_CREDENTIALS", `${path} is empty`);
  return text;
}

/**
 * Returns the contents of a PEM file with certificates.
 * @throws KEK_CREDENTIALS if the file is missing or empty, or if other users can replace it.
 */
export function readCertificates(volumes: Volumes, path: string): Promise<string> {
  return readSecretText(volumes, path, {
    shared: true,
    bytesMax: bundleBytesMax,
    encoding: "latin1",
  });
}

function checkSecretFile(path: string, status: ReadStatus, rules: SecretRules): void {
  const refuse = (why: string): never => {
    throw new StrongroomError("KEK_CREDENTIALS", `${path} ${why}`);
  };
  if (!status.regular) refuse("is not a regular file");
  const { bytesMax = secretBytesMax } = rules;
  if (status.bytes > bytesMax) refuse(`is larger than ${bytesMax} bytes`);
  if (!rules.shared && !status.ownerTrusted) refuse("belongs to another user");
  const guarded = rules.shared ? (status.mode & 0o022) === 0 : isPrivate(status);
  if (!guarded) refuse(`has mode 0${status.mode.toString(8)}: other users can access it`);
}
