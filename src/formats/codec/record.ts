/**
 * Records: the bodies of the frames in a store segment. Header and envelope are contiguous, so that
 * a record can be encrypted and decrypted in place and its location is authenticated.
 *
 * Permanent format: change it only by adding a kind or a file version. Integers are big-endian.
 *
 *   put, tombstone                          control               commit
 *   offset  size  field                      0   1  kind 3          0   1  kind 4
 *        0     1  kind  1 put, 2 tombstone   1   1  table           1   8  number
 *        1    16  physical key               2   1  deleted 0|1     9   8  applied_index
 *       17     1  role  0|1|2                3   8  sequence       17  32  log digest
 *       18     4  keyspace                  11   2  key length     49   8  commit_ts, HLC
 *       22     8  expire_at, ms, 0 never    13   n  key            57   4  frames
 *       30     8  commit_ts, HLC                 m  value          61  32  MAC
 *       38     8  sequence
 *       46        put: envelope, or the plain body if unencrypted; tombstone: nothing
 *
 * Hazard: a record could be misread, so each one is either parsed completely or rejected.
 * @module
 */
import { assert, assertInteger } from "../../base/assert.ts";
import { putSafe64, putU32, readSafe64 } from "../../base/bytes.ts";
import { StrongroomError } from "../../base/errors.ts";
import { logDigestBytes } from "./log-entry.ts";

export const kindPut = 1;
export const kindTombstone = 2;
export const kindControl = 3;
export const kindCommit = 4;

export const physicalBytes = 16;
/** Offsets in a put or a tombstone. */
export const physicalAt = 1;
export const roleAt = 17;
/**
 * Roles of a put or a tombstone: a page of a collection, a key, a key whose collection has pages.
 */
export const pageRecord = 0;
export const keyRecord = 1;
export const collectionRecord = 2;
export const keyspaceAt = 18;
export const expireAtAt = 22;
export const commitTsAt = 30;
export const sequenceAt = 38;
export const recordHeaderBytes = 46;
/** version u8 | flag u8 | key_id u32 of the envelope, authenticated with the record's header. */
const envelopeAadBytes = 6;
export const recordAadBytes = recordHeaderBytes + envelopeAadBytes;
const recordNonceAt = recordAadBytes;
export const recordTextAt = recordNonceAt + 12;
export const recordTagBytes = 16;
/** Size of an encrypted put without its body: 80 bytes. */
export const sealedPutOverhead = recordTextAt + recordTagBytes;
/** Memory to allow for one record in the store's index, including its share of the free slots. */
export const indexedRecordBytes = 64;

const controlKeyAt = 13;
export const controlSequenceAt = 3;
const controlKeyBytesMax = 0xffff;
export const commitMacAt = 61;
export const commitMacBytes = 32;
export const commitBytes = commitMacAt + commitMacBytes;

/**
 * The last timestamp as two words. All records of a run share it, and a bigint costs 30 times more.
 */
let stampOf = 0n;
let stampHigh = 0;
let stampLow = 0;

function splitStamp(commitTs: bigint): void {
  stampOf = commitTs;
  stampHigh = Number(commitTs >> 32n);
  stampLow = Number(commitTs & 0xffff_ffffn);
}

/**
 * Writes the 46-byte header of a put or tombstone. The segment writer adds the sequence.
 * @param physical - Contains the 16-byte physical key at `keyAt`.
 * @param expireAt - Unix time in milliseconds, or 0 if the key does not expire.
 */
export function writeRecordHeader(
  buffer: Buffer,
  at: number,
  kind: number,
  physical: Uint8Array,
  keyAt: number,
  role: number,
  keyspace: number,
  expireAt: number,
  commitTs: bigint,
): void {
  buffer[at] = kind;
  for (let i = 0; i < physicalBytes; i++) buffer[at + physicalAt + i] = physical[keyAt + i]!;
  buffer[at + roleAt] = role;
  putU32(buffer, keyspace, at + keyspaceAt);
  putSafe64(buffer, expireAt, at + expireAtAt);
  if (commitTs !== stampOf) splitStamp(commitTs);
  putU32(buffer, stampHigh, at + commitTsAt);
  putU32(buffer, stampLow, at + commitTsAt + 4);
}

/**
 * Checks the fixed part of a record of any kind at [at, at + length).
 * @returns Its kind.
 * @throws FORMAT_TRUNCATED, FORMAT_TRAILING, FORMAT_VERSION (unknown kind or reserved bits).
 */
export function checkRecord(
  buffer: Uint8Array,
  at: number,
  length: number,
  sealed: boolean,
): number {
  const kind = length === 0 ? 0 : buffer[at]!;
  const smallest = smallestOf(kind, sealed);
  if (smallest === 0) throw new StrongroomError("FORMAT_VERSION", `record kind ${kind}`);
  if (length < smallest) throw new StrongroomError("FORMAT_TRUNCATED", "record");
  if ((kind === kindTombstone || kind === kindCommit) && length !== smallest)
    throw new StrongroomError("FORMAT_TRAILING", "record");
  if (kind === kindPut || kind === kindTombstone) {
    if (buffer[at + roleAt]! > collectionRecord)
      throw new StrongroomError("FORMAT_VERSION", "record role");
  } else if (kind === kindControl) {
    if (buffer[at + 2]! > 1) throw new StrongroomError("FORMAT_VERSION", "control bits");
    const key = (buffer[at + 11]! << 8) | buffer[at + 12]!;
    if (controlKeyAt + key > length) throw new StrongroomError("FORMAT_TRUNCATED", "control");
  }
  return kind;
}

function smallestOf(kind: number, sealed: boolean): number {
  if (kind === kindPut) return sealed ? sealedPutOverhead : recordHeaderBytes;
  if (kind === kindTombstone) return recordHeaderBytes;
  if (kind === kindControl) return controlKeyAt;
  return kind === kindCommit ? commitBytes : 0;
}

/** A row of a control table, which holds no user data. `value` is empty for a deleted row. */
export interface ControlRecord {
  /** u8. The tables are defined in `src/control`. */
  readonly table: number;
  readonly deleted: boolean;
  readonly sequence: number;
  readonly key: Buffer;
  readonly value: Buffer;
}

/** Returns the size of a control record's body. */
export function controlBytes(key: Uint8Array, value: Uint8Array): number {
  return controlKeyAt + key.length + value.length;
}

export function writeControl(
  buffer: Buffer,
  at: number,
  record: { table: number; deleted: boolean; key: Uint8Array; value: Uint8Array },
): void {
  assertInteger(record.table, { min: 0, max: 255 });
  assert(record.key.length <= controlKeyBytesMax, "control key too long");
  buffer[at] = kindControl;
  buffer[at + 1] = record.table;
  buffer[at + 2] = record.deleted ? 1 : 0;
  buffer.writeUInt16BE(record.key.length, at + 11);
  buffer.set(record.key, at + controlKeyAt);
  buffer.set(record.value, at + controlKeyAt + record.key.length);
}

/** Copies the control record at [at, at + length). It must have passed `checkRecord`. */
export function readControl(buffer: Buffer, at: number, length: number): ControlRecord {
  const keyEnd = at + controlKeyAt + buffer.readUInt16BE(at + 11);
  return {
    table: buffer[at + 1]!,
    deleted: buffer[at + 2] === 1,
    sequence: readSafe64(buffer, at + controlSequenceAt),
    key: Buffer.from(buffer.subarray(at + controlKeyAt, keyEnd)),
    value: Buffer.from(buffer.subarray(keyEnd, at + length)),
  };
}

/**
 * The fields of a commit without its MAC. The compactor writes applied index 0 and `noLogDigest`.
 */
export interface CommitFields {
  /**
   * Numbers the flusher's commits consecutively. The compactor numbers its commits within its own
   * segment.
   */
  readonly number: number;
  /** The store contains exactly the changes up to this log entry. */
  readonly appliedIndex: number;
  /** Digest of the log up to and including that entry, 32 bytes (docs/formats/log-entry.md). */
  readonly logDigest: Uint8Array;
  readonly commitTs: bigint;
}

/** Writes everything but the MAC. @param frames - Number of frames in the run before the commit. */
export function writeCommit(buffer: Buffer, at: number, commit: CommitFields, frames: number) {
  buffer[at] = kindCommit;
  putSafe64(buffer, commit.number, at + 1);
  putSafe64(buffer, commit.appliedIndex, at + 9);
  buffer.set(commit.logDigest, at + 17);
  buffer.writeBigUInt64BE(commit.commitTs, at + 49);
  buffer.writeUInt32BE(frames, at + 57);
}

export function readCommit(buffer: Buffer, at: number): CommitFields & { frames: number } {
  return {
    number: readSafe64(buffer, at + 1),
    appliedIndex: readSafe64(buffer, at + 9),
    logDigest: Buffer.from(buffer.subarray(at + 17, at + 17 + logDigestBytes)),
    commitTs: buffer.readBigUInt64BE(at + 49),
    frames: buffer.readUInt32BE(at + 57),
  };
}
