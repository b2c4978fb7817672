/**
 * Says what a failed read of the store proves. `isCorruption` is the only definition of corruption.
 *
 * Hazard: corruption lets a member delete its store. An unknown format, a missing key, a failed
 * write, or a lack of descriptors, memory or permissions says nothing about the stored bytes, and a
 * copy is no remedy for it. See docs/design/storage.md#corruption.
 * @module
 */
import { type ErrorCode, isStrongroomError, StrongroomError } from "../../../../base/errors.ts";
import { isSystemError } from "../../../../platform/disk/path-errors.ts";

/** A file system check removes files whose metadata is corrupted, so a lost file counts too. */
const corruptionCodes = [
  "STORE_DAMAGED",
  "STORE_FORGED",
  "STORE_RECORD_DAMAGED",
  "STORE_FILE_MISSING",
  "STORE_MANIFEST_MISSING",
  "FILE_FRAME_DAMAGED",
  "FILE_HEADER_DAMAGED",
  "FILE_MANIFEST_DAMAGED",
] as const;

/** These errors occur only behind a valid checksum. */
const forgeryCodes = ["CRYPTO_TAG_MISMATCH", "FILE_MAC_MISMATCH", "STORE_FOREIGN"] as const;

const malformedCodes = [
  "FORMAT_TRUNCATED",
  "FORMAT_TRAILING",
  "FORMAT_RANGE",
  "CRYPTO_ENVELOPE_SHORT",
] as const;

/**
 * The ways in which reading a segment's records can fail. Unlike a failed write, they change
 * nothing, so the store goes on. The segment becomes a suspect, which the scrubber verifies.
 */
export const readFailureCodes: readonly ErrorCode[] = [
  "STORE_DAMAGED",
  "STORE_RECORD_DAMAGED",
  "FILE_FRAME_DAMAGED",
  ...malformedCodes,
  "FORMAT_VERSION",
  "CRYPTO_TAG_MISMATCH",
  "CRYPTO_ENVELOPE_VERSION",
  "STORE_READ_FAILED",
];

/** True if the store has failed to return bytes that were durable. */
export function isCorruption(error: unknown): error is StrongroomError {
  return isStrongroomError(error, ...corruptionCodes) || isUnreadable(error);
}

/**
 * True for the kind of corruption that may pass. Disks and file systems report their own failed
 * checksums as EIO, but also a volume that is detached for a moment.
 */
export function isUnreadable(error: unknown): boolean {
  if (!isStrongroomError(error, "STORE_READ_FAILED", "STORE_DAMAGED")) return false;
  const { cause } = error;
  if (!isSystemError(cause)) return isUnreadable(cause);
  return cause.code === "EIO" || cause.code === "ENOENT";
}

/** @returns STORE_READ_FAILED for a system error from reading `path`, and otherwise `cause`. */
function readError(path: string, cause: unknown): unknown {
  if (!isSystemError(cause)) return cause;
  return new StrongroomError("STORE_READ_FAILED", `${path}: ${cause.code}`, { cause });
}

/** Like `readError`, but only for corruption, so that a start reports an unusable directory. */
export function openingError(path: string, cause: unknown): unknown {
  const error = readError(path, cause);
  return isCorruption(error) ? error : cause;
}

/**
 * Like `readError`, for a file that an open store has already accepted as its own. At a start, a
 * file that is not authentic may instead mean a wrong volume or a wrong keyring file.
 * @returns STORE_DAMAGED or STORE_FORGED for all corruption.
 */
export function verificationError(path: string, failure: unknown): unknown {
  const cause = readError(path, failure);
  if (isStrongroomError(cause, ...forgeryCodes))
    return new StrongroomError("STORE_FORGED", cause.detail, { cause });
  if (isCorruption(cause) || isStrongroomError(cause, ...malformedCodes))
    return new StrongroomError("STORE_DAMAGED", cause.detail, { cause });
  return cause;
}

/** Calls `read`, which must only read `path`. @throws the result of `errorOf`. */
export function reading<T>(path: string, read: () => T, errorOf = readError): T {
  try {
    return read();
  } catch (cause) {
    throw errorOf(path, cause);
  }
}
