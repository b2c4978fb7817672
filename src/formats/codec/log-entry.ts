// Permanent format: change it only by adding a version. Integers are big-endian.
//
//   offset  size  field
//        0     1  version  1
//        1     4  key_id   u32, 0 = the payload is unencrypted
//        5     8  session  first 8 bytes of SHA-256(salt) of the registration
//       13     8  seq      counts the session's entries from 1; 0 in the registration itself
//       21    32  previous digest of the log up to the previous entry; 32 zeros in the first entry
//       53     n  payload  envelope if key_id is not 0, else opcode u8 | body
/**
 * The header of a log entry, which is readable without a key, and the digest that chains the
 * entries. The payload authenticates the header, including `previous`. An entry is therefore only
 * valid at its own position, in its own session and after its own history. Without the key entries
 * cannot be removed, inserted or swapped.
 * @module
 */
import { assert } from "../../base/assert.ts";
import { putSafe64, readSafe64 } from "../../base/bytes.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";

const entryVersion = 1;
export const entryHeaderBytes = 53;
const previousAt = 21;
const tagBytes = 16;
export const logDigestBytes = 32;
/** Digest of an empty log. */
export const noLogDigest: Uint8Array = new Uint8Array(logDigestBytes);

export const opcode = {
  batch: 0x01,
  hlcCeiling: 0x02,
  registration: 0x03,
  bootstrap: 0x04,
  keyring: 0x05,
} as const;

/** An entry's position in the session that wrote it, and the id of its key. */
export interface EntryTurn {
  keyId: number;
  session: bigint;
  seq: number;
}

export interface EntryHeader extends EntryTurn {
  /** Digest of the log up to the previous entry (`logDigestOf`). */
  previous: Uint8Array;
}

/**
 * Returns the digest of the log up to and including `entry`, whose header contains the previous
 * digest. For an encrypted payload the digest covers the tag, which authenticates the ciphertext.
 * An unencrypted payload is covered completely, because nothing else protects it.
 */
export function logDigestOf(entry: Buffer, sha256: (data: Uint8Array) => Buffer): Buffer {
  const tagAt = entry.length - tagBytes;
  const sealed = tagAt >= entryHeaderBytes && entry.readUInt32BE(1) !== 0;
  if (!sealed) return sha256(entry);
  const covered = Buffer.allocUnsafe(entryHeaderBytes + tagBytes);
  entry.copy(covered, 0, 0, entryHeaderBytes);
  entry.copy(covered, entryHeaderBytes, tagAt);
  return sha256(covered);
}

export function writeEntryHeader(buffer: Buffer, at: number, header: EntryHeader): void {
  assert(Number.isSafeInteger(header.seq) && header.seq >= 0);
  assert(header.previous.length === logDigestBytes);
  buffer[at] = entryVersion;
  buffer.writeUInt32BE(header.keyId, at + 1);
  buffer.writeBigUInt64BE(header.session, at + 5);
  putSafe64(buffer, header.seq, at + 13);
  buffer.set(header.previous, at + previousAt);
}

/** @throws StrongroomError FORMAT_TRUNCATED, FORMAT_VERSION, FORMAT_RANGE. */
export function readEntryHeader(entry: Buffer): EntryHeader {
  if (entry.length <= entryHeaderBytes)
    throw new StrongroomError("FORMAT_TRUNCATED", "a log entry is shorter than its header");
  if (entry[0] !== entryVersion)
    throw new StrongroomError("FORMAT_VERSION", `a log entry has version ${entry[0]}`);
  return {
    keyId: entry.readUInt32BE(1),
    session: entry.readBigUInt64BE(5),
    seq: readSafe64(entry, 13),
    previous: entry.subarray(previousAt, entryHeaderBytes),
  };
}

/**
 * Returns null if the header is invalid. No node writes such an entry, and it belongs to no
 * session.
 */
export function entryHeaderIn(entry: Buffer): EntryHeader | null {
  try {
    return readEntryHeader(entry);
  } catch (error) {
    if (!isStrongroomError(error)) throw error;
    return null;
  }
}
