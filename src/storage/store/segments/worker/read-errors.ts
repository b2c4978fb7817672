/**
 * Separates errors while reading a segment from errors while writing one. After a failed write it
 * is unknown which data is durable, so all writing stops. A failed read changes nothing.
 * @module
 */
import { type ErrorCode, StrongroomError } from "../../../../base/errors.ts";
import { isSystemError } from "../../../../platform/disk/path-errors.ts";

/** Errors that quarantine a segment when a compaction reads it. */
export const quarantineCodes: readonly ErrorCode[] = [
  "STORE_DAMAGED",
  "STORE_RECORD_DAMAGED",
  "FILE_FRAME_DAMAGED",
  "FORMAT_TRUNCATED",
  "FORMAT_TRAILING",
  "FORMAT_VERSION",
  "FORMAT_RANGE",
  "CRYPTO_TAG_MISMATCH",
  "CRYPTO_ENVELOPE_SHORT",
  "CRYPTO_ENVELOPE_VERSION",
  // The disk or the kernel did not return the data.
  "STORE_READ_FAILED",
];

/**
 * Errors that mean a failed checksum, or a file that has lost durable data. A missing key, an
 * unknown format or a foreign file has another code, because replacing the store is no remedy.
 */
export const checksumCodes: readonly ErrorCode[] = [
  "STORE_DAMAGED",
  "FILE_FRAME_DAMAGED",
  "FILE_HEADER_DAMAGED",
  "FILE_MANIFEST_DAMAGED",
];

/** Calls `read`, which must only read `path`. @throws STORE_READ_FAILED for system errors. */
export function reading<T>(path: string, read: () => T): T {
  try {
    return read();
  } catch (cause) {
    if (!isSystemError(cause)) throw cause;
    throw new StrongroomError("STORE_READ_FAILED", `${path}: ${cause.code}`, { cause });
  }
}
