/**
 * Startup checks. Given the state of the data directory, they return either a plan or a single
 * error that says what is wrong, what is safe and what to do. Planning is pure and runs before
 * anything is opened or written. Hazard: a check that only warns, or two flags for one decision,
 * could start an unencrypted node on encrypted data. See docs/operations.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import type { Disk } from "../base/ports.ts";
import type { KeyringFileDocument, ReadKeyringFile } from "./document.ts";

/**
 * `on`: new data is encrypted, and the node refuses to start unless all data is encrypted.
 * `migrate`: like `on`, but also serves a database that is being encrypted. `off`: nothing is
 * encrypted.
 */
export type Encryption = "on" | "off" | "migrate";

interface Found {
  /** False if another process holds the directory lock. */
  readonly locked: boolean;
  /** Directory entries that this program does not recognize. */
  readonly foreignNames: readonly string[];
  /** True if any log or store file exists. */
  readonly dataPresent: boolean;
  readonly keyringFile: ReadKeyringFile | null;
  readonly encryption: Encryption;
  readonly keks: number;
}

type StartPlan =
  /** A new directory: create the keys, or a plaintext index key if encryption is off. */
  | { readonly kind: "first" }
  /** Unwrap the keyring file's keys, verify its MAC, open the store, and compare both. */
  | { readonly kind: "open"; readonly keyringFile: ReadKeyringFile }
  /** The keyring file is missing: rebuild it from the store's control records (`planRebuild`). */
  | { readonly kind: "rebuild" };

/** @throws the reason why the node must not start. */
export function planStart(found: Found): StartPlan {
  if (!found.locked) throw new StrongroomError("DATA_DIR_IN_USE");
  const { keyringFile } = found;
  if (keyringFile === null) {
    const foreign = found.foreignNames[0];
    if (foreign !== undefined && !found.dataPresent)
      throw new StrongroomError("DATA_DIR_FOREIGN", `${found.foreignNames.length} unknown files`);
    requireKek(found, found.encryption !== "off");
    return { kind: found.dataPresent ? "rebuild" : "first" };
  }
  const { document } = keyringFile;
  checkFlag(found.encryption, document);
  requireKek(found, document.keys.size > 0);
  return { kind: "open", keyringFile };
}

/**
 * Call once the file is authenticated, so that a corrupted id is not blamed on the configuration.
 * @throws NODE_ID_CHANGED.
 */
export function requireNodeId(configured: string | null, { nodeId }: KeyringFileDocument): void {
  if (configured !== null && configured !== nodeId)
    throw new StrongroomError("NODE_ID_CHANGED", `created by node ${nodeId}`);
}

/**
 * Compares the configuration with the keyring. On first startup, the keyring file is written before
 * the entry that enables both envelopes.
 * @throws the same errors as `requireEncryption`.
 */
export function checkFlag(encryption: Encryption, document: KeyringFileDocument): void {
  const pending = document.clear === null && document.appliedIndex === 0;
  if (pending && encryption === "off")
    throw new StrongroomError("ENCRYPTION_OFF_OVER_SEALED", "its first startup did not complete");
  if (!pending) requireEncryption(encryption, document.clear !== null, document);
}

/**
 * Refuses to start if the node would write plaintext where the operator expects encryption, or the
 * reverse.
 * @param clear - True if nothing is encrypted, because there are no keys yet.
 * @throws ENCRYPTION_ON_OVER_CLEAR, ENCRYPTION_UNFINISHED, ENCRYPTION_OFF_OVER_SEALED.
 */
export function requireEncryption(
  encryption: Encryption,
  clear: boolean,
  { storageCutover, logCutover }: { readonly storageCutover: number; readonly logCutover: number },
): void {
  if (encryption === "off" && storageCutover + logCutover > 0)
    throw new StrongroomError("ENCRYPTION_OFF_OVER_SEALED");
  if (encryption !== "on") return;
  if (clear) throw new StrongroomError("ENCRYPTION_ON_OVER_CLEAR");
  const unsealed = storageCutover === 0 ? "the store" : "the log";
  if (storageCutover === 0 || logCutover === 0)
    throw new StrongroomError("ENCRYPTION_UNFINISHED", `${unsealed} still accepts plaintext`);
}

function requireKek(found: Found, needed: boolean): void {
  if (needed && found.keks === 0) throw new StrongroomError("KEK_NOT_CONFIGURED");
}

/** System errors which show that the file system cannot sync directories. */
const unsupported = new Set(["EINVAL", "ENOTSUP", "EOPNOTSUPP", "ENOSYS", "EBADF", "EPERM"]);

/** @throws DIRECTORY_FSYNC_UNSUPPORTED; other errors unchanged. */
export function probeDirectorySync(disk: Disk, directory: string): void {
  try {
    disk.syncDirectory(directory);
  } catch (error) {
    const code = String((error as { code?: unknown }).code);
    if (!unsupported.has(code)) throw error;
    throw new StrongroomError("DIRECTORY_FSYNC_UNSUPPORTED", code, { cause: error });
  }
}
