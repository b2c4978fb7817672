/**
 * Reads credential files for a KMS. Files are read again at each login, because agents replace
 * them. Credentials are never part of a KEK's name, because all users can see command lines.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import {
  isPrivate,
  readSecretFile,
  type SecretFileStatus,
} from "../../platform/disk/secret-file.ts";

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
}

/**
 * Returns the contents of a credential file without surrounding whitespace.
 * @throws KEK_CREDENTIALS if the file is missing or empty, or if other users can read or replace
 *   it.
 */
export function readSecretText(path: string, rules: SecretRules = { shared: false }): string {
  const { bytesMax = secretBytesMax } = rules;
  let bytes: Buffer;
  try {
    bytes = readSecretFile(path, bytesMax, (status) => checkSecretFile(path, status, rules));
  } catch (error) {
    if (error instanceof StrongroomError) throw error;
    const code = String((error as NodeJS.ErrnoException | null)?.code ?? "unreadable");
    throw new StrongroomError("KEK_CREDENTIALS", `${path}: ${code}`, { cause: error });
  }
  const text = bytes.toString("utf8").trim();
  bytes.fill(0);
  if (text === "") throw new StrongroomError("KEK_CREDENTIALS", `${path} is empty`);
  return text;
}

/**
 * Returns the contents of a PEM file with certificates.
 * @throws KEK_CREDENTIALS if the file is missing or empty, or if other users can replace it.
 */
export function readCertificates(path: string): string {
  return readSecretText(path, { shared: true, bytesMax: bundleBytesMax });
}

function checkSecretFile(path: string, status: SecretFileStatus, rules: SecretRules): void {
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
