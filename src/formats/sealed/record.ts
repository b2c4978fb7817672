/**
 * Encrypts and decrypts stored records in place. Each segment has its own subkey, sealer and nonce
 * counter. The record's header and its location are authenticated (docs/formats/envelope.md,
 * storage AAD). A record is therefore rejected if it is moved to another cluster, group, segment or
 * offset, or given a different header.
 *
 * The location is the offset of the record's frame. It is not stored. Before encryption and
 * decryption it is written to the `recordPlaceBytes` bytes before the record, so that all
 * authenticated bytes are contiguous. In a frame these bytes are the end of its header, which the
 * caller writes after encryption.
 * @module
 */

import { putU32 } from "../../base/bytes.ts";
import { StrongroomError } from "../../base/errors.ts";
import { BatchSealer } from "../../crypto/batch-sealer.ts";
import {
  checkEnvelope,
  EnvelopeWriter,
  envelopesMax,
  flagCompressed,
  type SealerIdentity,
} from "../../crypto/envelope.ts";
import {
  type AeadKey,
  keyBytes,
  openRow,
  type Primitives,
} from "../../platform/crypto/primitives.ts";
import {
  recordAadBytes,
  recordHeaderBytes,
  recordTextAt,
  sealedPutOverhead,
} from "../codec/record.ts";

/** Bytes needed before a record for its location. */
export const recordPlaceBytes = 4;
const aadBytes = recordPlaceBytes + recordAadBytes;

export class RecordSealer {
  private readonly batches: BatchSealer;
  private readonly envelopes: EnvelopeWriter;
  private table = new Uint32Array(3 * 1024);
  private rows = 0;

  /**
   * @param subkey - From `deriveSubkey`; copied. The caller must zero its own copy.
   * @param prefix - `storagePrefix` of the place.
   * @param sealsMax - Maximum number of records to seal.
   */
  constructor(
    primitives: Primitives,
    subkey: Uint8Array,
    prefix: Uint8Array,
    identity: SealerIdentity,
    sealsMax = envelopesMax,
  ) {
    this.batches = new BatchSealer(primitives, subkey, prefix);
    this.envelopes = new EnvelopeWriter(identity, sealsMax);
  }

  /**
   * Adds the record at `at` to the next `sealAll`. Its header must be complete, and its body of
   * `bodyLength` bytes must be at `at + recordTextAt`.
   * @param offset - Offset of its frame in the segment. No other record may ever be sealed for it.
   */
  add(buffer: Buffer, at: number, bodyLength: number, compressed: boolean, offset: number): void {
    putU32(buffer, offset, at - recordPlaceBytes);
    this.envelopes.write(buffer, at + recordHeaderBytes, compressed ? flagCompressed : 0);
    if (this.rows * 3 === this.table.length) {
      const larger = new Uint32Array(this.table.length * 2);
      larger.set(this.table);
      this.table = larger;
    }
    this.table[this.rows * 3] = at - recordPlaceBytes;
    this.table[this.rows * 3 + 1] = aadBytes;
    this.table[this.rows * 3 + 2] = bodyLength;
    this.rows++;
  }

  /** Encrypts all records that have been added. */
  sealAll(buffer: Buffer): void {
    this.batches.sealMany(buffer, this.table, this.rows);
    this.rows = 0;
  }

  dispose(): void {
    this.batches.dispose();
  }
}

export class RecordOpener {
  /** Location of the last decrypted body, and whether it is compressed. */
  bodyStart = 0;
  bodyEnd = 0;
  compressed = false;
  readonly aead: AeadKey;
  private readonly keyId: number;

  /** @param subkey - From `deriveSubkey`; copied. The caller must zero its own copy. */
  constructor(primitives: Primitives, subkey: Uint8Array, prefix: Uint8Array, keyId: number) {
    this.aead = primitives.aead(subkey.subarray(0, keyBytes), prefix);
    this.keyId = keyId;
  }

  /**
   * Decrypts the put at [at, at + length) in place and sets the fields.
   * @param offset - Offset of its frame in the segment.
   * @throws CRYPTO_TAG_MISMATCH, and the errors of `checkEnvelope`.
   */
  open(buffer: Buffer, at: number, length: number, offset: number): void {
    this.check(buffer, at, length);
    putU32(buffer, offset, at - recordPlaceBytes);
    if (!this.aead.open(buffer, at - recordPlaceBytes, aadBytes, length - sealedPutOverhead))
      throw new StrongroomError("CRYPTO_TAG_MISMATCH");
  }

  /** Sets the fields for the put at [at, at + length). @throws The errors of `checkEnvelope`. */
  check(buffer: Buffer, at: number, length: number): void {
    const envelopeAt = at + recordHeaderBytes;
    const flag = checkEnvelope(buffer, envelopeAt, length - recordHeaderBytes, this.keyId);
    this.bodyStart = at + recordTextAt;
    this.bodyEnd = at + recordTextAt + length - sealedPutOverhead;
    this.compressed = flag === flagCompressed;
  }

  dispose(): void {
    this.aead.dispose();
  }
}

/** Decrypts puts of several segments in place, with one call. */
export class RecordsOpener {
  private readonly primitives: Primitives;
  private readonly keys: AeadKey[] = [];
  private readonly rows: Uint32Array;
  private count = 0;

  /** @param max - Maximum number of puts per call. */
  constructor(primitives: Primitives, max: number) {
    this.primitives = primitives;
    this.rows = new Uint32Array(max * openRow);
  }

  /**
   * Adds the put at [at, at + length). The caller must have checked its minimum length.
   * @param offset - Offset of its frame in the segment.
   * @returns Its index, from 0.
   */
  add(opener: RecordOpener, buffer: Buffer, at: number, length: number, offset: number): number {
    const row = this.count * openRow;
    putU32(buffer, offset, at - recordPlaceBytes);
    this.keys[this.count] = opener.aead;
    this.rows[row + 1] = at - recordPlaceBytes;
    this.rows[row + 2] = aadBytes;
    this.rows[row + 3] = length - sealedPutOverhead;
    return this.count++;
  }

  /**
   * Decrypts all puts that have been added. A put that fails is zeroed and does not affect the
   * others.
   */
  openAll(buffer: Buffer): void {
    const { count } = this;
    this.count = 0;
    this.primitives.openMany(this.keys, buffer, this.rows, count);
  }

  /** After `openAll`: returns true if put `n` was decrypted. */
  opened(n: number): boolean {
    return this.rows[n * openRow + 4] === 1;
  }
}
