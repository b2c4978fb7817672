// Permanent format: change it only by adding a version. Integers are big-endian.
//
//   "STRMBACK" | version u8 | database 16 | group u16 | timeline 16 | number u64 | previous 32
//   | writer epoch u32 | salt 32 | nonce 12 | ciphertext | tag 16
/**
 * Encrypts and decrypts the records of a backup. Each record has its own key, derived from its
 * writer epoch's backup key with a random salt. The header, which contains the record's position
 * and the digest of the previous record, is authenticated, so the destination cannot modify, move
 * or splice records. Format: docs/formats/backup.md.
 * @module
 */
import { assert } from "../../base/assert.ts";
import { ByteReader, ByteWriter } from "../../base/bytes.ts";
import { StrongroomError } from "../../base/errors.ts";
import { labels } from "../../base/labels.ts";
import { BatchSealer, sealingKeysBytes } from "../../crypto/batch-sealer.ts";
import {
  type AeadKey,
  hashBytes,
  keyBytes,
  nonceBytes,
  type Primitives,
  tagBytes,
} from "../../platform/crypto/primitives.ts";
import { type Content, decodeContent, writeContent } from "./content.ts";
import { recordName, type TimelineName } from "./names.ts";
import { decodeObject, readPlace, type TimelinePlace, writePlace } from "./place.ts";

const recordHeaderBytes = 119;
export const recordSaltBytes = 32;
/** `previous` of a timeline's first record. */
export const noRecordDigest: Uint8Array = new Uint8Array(hashBytes);
const textAt = recordHeaderBytes + nonceBytes;
const domain = Buffer.from(labels.backupRecord, "latin1");

export interface RecordHeader extends TimelinePlace {
  /** Consecutive, starting at 1. */
  readonly number: number;
  /** `recordDigest` of the previous record. */
  readonly previous: Uint8Array;
  /**
   * Number of the writer epoch whose backup key encrypts the record. The first record of an epoch
   * has its own number here.
   */
  readonly writerEpoch: number;
  /** 32 random bytes, unique to this record. */
  readonly salt: Uint8Array;
}

function aeadOf(primitives: Primitives, backupKey: Uint8Array, salt: Uint8Array): AeadKey {
  const key = primitives.hkdf(backupKey, salt, domain, keyBytes);
  const aead = primitives.aead(key, domain);
  key.fill(0);
  return aead;
}

/**
 * Capacity for the plaintext. If the writer had to grow, it would leave a copy of the data keys
 * behind.
 */
function roomFor(content: Content): number {
  const { kind, sessions } = content;
  const own = kind === "writer-epoch" ? content.keys.length * 64 : 0;
  return 1024 + sessions.length * 64 + own + (kind === "entries" ? content.inline.length : 0);
}

export function sealRecord(
  primitives: Primitives,
  backupKey: Uint8Array,
  header: RecordHeader,
  content: Content,
): Buffer {
  const { number, previous, writerEpoch, salt } = header;
  assert(previous.length === hashBytes && salt.length === recordSaltBytes);
  assert(writerEpoch <= number && (writerEpoch === number) === (content.kind === "writer-epoch"));
  const writer = writePlace(new ByteWriter(roomFor(content)), "STRMBACK", header);
  writer
    .safe64(number)
    .bytes(previous)
    .u32(writerEpoch)
    .bytes(salt)
    .bytes(new Uint8Array(nonceBytes));
  writeContent(writer, content);
  writer.reserve(tagBytes);
  const record = writer.view();
  const keys = primitives.hkdf(backupKey, salt, domain, sealingKeysBytes);
  const sealer = new BatchSealer(primitives, keys, domain);
  keys.fill(0);
  sealer.seal(record, 0, recordHeaderBytes, record.length - textAt - tagBytes);
  sealer.dispose();
  return record;
}

/**
 * Reads the header without a key. It is not authenticated until `openRecord` succeeds.
 * @param place - With `number`, the name under which the record was found.
 * @throws BACKUP_OBJECT_DAMAGED, including when the record is stored under the wrong name.
 */
export function readRecordHeader(record: Buffer, place: TimelineName, number: number) {
  const name = recordName(place, number);
  return decodeObject(name, (): RecordHeader => {
    const reader = new ByteReader(record);
    const header = {
      ...readPlace(reader, "STRMBACK"),
      number: reader.safe64(),
      previous: Buffer.from(reader.bytes(hashBytes)),
      writerEpoch: reader.u32(),
      salt: Buffer.from(reader.bytes(recordSaltBytes)),
    };
    reader.bytes(nonceBytes + tagBytes);
    const { group, timeline, writerEpoch } = header;
    if (group !== place.group || timeline !== place.timeline || header.number !== number)
      throw new StrongroomError("FORMAT_RANGE", "it is stored under the wrong name");
    if (writerEpoch === 0 || writerEpoch > number)
      throw new StrongroomError("FORMAT_RANGE", `writer epoch ${writerEpoch}`);
    return header;
  });
}

/** SHA-256 of header and tag. The next record contains it. */
export function recordDigest(primitives: Primitives, record: Buffer): Buffer {
  const header = record.subarray(0, recordHeaderBytes);
  return primitives.sha256(Buffer.concat([header, record.subarray(-tagBytes)]));
}

/**
 * Decrypts a copy of a record. Call `zeroDataKeys` when the content is no longer needed.
 * @param header - The result of `readRecordHeader`.
 * @returns null if the key is wrong or the record was modified.
 * @throws BACKUP_OBJECT_DAMAGED for authentic content that this version cannot read.
 */
export function openRecord(
  primitives: Primitives,
  backupKey: Uint8Array,
  header: RecordHeader,
  record: Buffer,
): Content | null {
  const copy = Buffer.allocUnsafeSlow(record.length);
  record.copy(copy);
  const aead = aeadOf(primitives, backupKey, header.salt);
  const isOpen = aead.open(copy, 0, recordHeaderBytes, copy.length - textAt - tagBytes);
  aead.dispose();
  if (!isOpen) return null;
  const text = copy.subarray(textAt, -tagBytes);
  return decodeObject(recordName(header, header.number), () => decodeContent(text));
}
