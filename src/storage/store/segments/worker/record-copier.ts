/**
 * Copies live records for the compactor: reads them from a closed segment, verifies them and lays
 * them out as a run for the new segment. Records keep their sequence numbers, so a copy never
 * replaces a newer write.
 *
 * Hazard: an attacker could modify the segment during the compaction, and the new segment's commit
 * would then sign the change. The copier therefore compares the bytes that it copies with data from
 * a verified hint or scan. Control records are not read again: they come from that hint or scan.
 * @module
 */

import { detachBuffer, putSafe64 } from "../../../../base/bytes.ts";
import { StrongroomError } from "../../../../base/errors.ts";
import type { Disk, DiskFile } from "../../../../base/ports.ts";
import {
  checkRecord,
  expireAtAt,
  kindPut,
  kindTombstone,
  recordHeaderBytes,
  recordTextAt,
  sealedPutOverhead,
} from "../../../../formats/codec/record.ts";
import { fileSeed, frameHeaderBytes, frameIsWhole } from "../../../../formats/files/framing.ts";
import { pieceEnd, pieceStart, readPieces } from "../../../../formats/files/outer-layer.ts";
import { RecordOpener } from "../../../../formats/sealed/record.ts";
import type { MacKey, Primitives, XtsKey } from "../../../../platform/crypto/primitives.ts";
import { macBytes } from "../format/header.ts";
import { openOuterKey } from "../format/segment-keys.ts";
import { markCompressed, markPlain, runTailBytes } from "./run.ts";

/** A closed segment to copy from. Can be cloned between threads. */
export interface CopySource {
  readonly path: string;
  readonly number: number;
  /** 0 if unencrypted. */
  readonly keyId: number;
  /** 32 bytes: the segment's subkey, or its MAC key if it is unencrypted. The copier zeroes it. */
  readonly key: Uint8Array;
  /** Empty unless the segment is opaque. The copier zeroes it. */
  readonly outerKey: Uint8Array;
  readonly prefix: Uint8Array;
  /**
   * True if parts are not in the page cache. One large read is then faster than several small ones.
   */
  readonly cold: boolean;
}

/** The records to copy and their verified data. Can be cloned between threads. */
export interface CopyList {
  /** For each put and tombstone: frame offset, body length, and `copyWhole` or `copyExpired`. */
  readonly table: Uint32Array;
  /** The concatenated headers of those records. */
  readonly headers: Uint8Array;
  /** The concatenated MACs of those records in an unencrypted segment (run-digest.ts). */
  readonly proofs: Uint8Array;
  /** Complete control records. They are appended after the others. */
  readonly controls: readonly Uint8Array[];
}

export const copyRowWords = 3;
/** Copy the record unchanged, or replace an expired put with a tombstone. */
export const copyWhole = 0;
export const copyExpired = 1;

const windowBytesMax = 1024 * 1024;
/** Records with a gap of at most this many bytes between them are read with one call. */
const gapBytesMax = 8192;
const coldGapBytesMax = 128 * 1024;

export class CopyReader {
  readonly source: CopySource;
  private readonly file: DiskFile;
  /** Null for an unencrypted segment. */
  private readonly opener: RecordOpener | null;
  /** Null for an encrypted segment. */
  private readonly mac: MacKey | null;
  private readonly outer: XtsKey | null;
  private readonly proof = Buffer.alloc(macBytes);
  private readonly seed: number;
  private window: Buffer;
  private windowFrom = 0;
  private windowLength = 0;

  constructor(disk: Disk, primitives: Primitives, source: CopySource) {
    this.source = source;
    this.seed = fileSeed(source.number);
    const { keyId, key, prefix } = source;
    this.opener = keyId === 0 ? null : new RecordOpener(primitives, key, prefix, keyId);
    this.mac = keyId === 0 ? primitives.mac(key) : null;
    key.fill(0);
    this.outer = openOuterKey(primitives, source.outerKey);
    try {
      this.file = disk.open(source.path, { mode: "read" });
    } catch (error) {
      this.forgetKeys();
      throw error;
    }
    this.window = Buffer.allocUnsafeSlow(windowBytesMax);
  }

  private forgetKeys(): void {
    this.opener?.dispose();
    this.mac?.dispose();
    this.outer?.dispose();
  }

  close(): void {
    this.forgetKeys();
    this.file.close();
    detachBuffer(this.window);
  }

  /** Returns the maximum size of the run with these records. */
  static imageBytes({ table, controls }: CopyList): number {
    let bytes = runTailBytes;
    for (const { length } of controls) bytes += frameHeaderBytes + length;
    for (let row = 0; row < table.length; row += copyRowWords)
      bytes += frameHeaderBytes + table[row + 1] + sealedPutOverhead;
    return bytes;
  }

  /**
   * Lays out the records from offset 0 of `image`.
   * @returns The end offset.
   * @throws STORE_RECORD_DAMAGED, CRYPTO_TAG_MISMATCH, FORMAT_* if a record was changed, and Node's
   *   read errors.
   */
  copy(list: CopyList, image: Buffer): number {
    const { table } = list;
    let to = 0;
    for (let row = 0, n = 0; row < table.length; row += copyRowWords, n++) {
      const offset = table[row];
      const length = table[row + 1];
      this.load(table, row);
      this.prove(list, n, offset, length);
      to = this.lay(offset, length, table[row + 2] === copyExpired, image, to);
    }
    if (this.window.length > windowBytesMax) this.widen(windowBytesMax);
    for (const body of list.controls) {
      image.writeUInt32BE(body.length, to);
      image.writeUInt32BE(markPlain, to + 4);
      image.set(body, to + frameHeaderBytes);
      to += frameHeaderBytes + body.length;
    }
    return to;
  }

  /** Replaces the window with an empty one. The window for a large record is not kept. */
  private widen(bytes: number): void {
    detachBuffer(this.window);
    this.window = Buffer.allocUnsafeSlow(bytes);
    this.windowLength = 0;
  }

  private corrupted(offset: number): StrongroomError {
    return new StrongroomError("STORE_RECORD_DAMAGED", `${this.source.path} at offset ${offset}`);
  }

  /** Reads the record of this row together with nearby ones after it. */
  private load(table: Uint32Array, row: number): void {
    const offset = table[row];
    const bytes = frameHeaderBytes + table[row + 1];
    if (offset >= this.windowFrom && offset + bytes <= this.windowFrom + this.windowLength) return;
    const start = pieceStart(offset);
    let end = offset + bytes;
    const gapMax = this.source.cold ? coldGapBytesMax : gapBytesMax;
    for (let next = row + copyRowWords; next < table.length; next += copyRowWords) {
      const from = table[next];
      const to = from + frameHeaderBytes + table[next + 1];
      if (from < end || from - end > gapMax || to - start > windowBytesMax) break;
      end = to;
    }
    const wanted = pieceEnd(end) - start;
    if (wanted > this.window.length) this.widen(wanted);
    this.windowFrom = start;
    // After a failed read the window must not count as valid.
    this.windowLength = 0;
    this.windowLength = readPieces(this.file, this.outer, this.window.subarray(0, wanted), start);
    if (start + this.windowLength < offset + bytes) throw this.corrupted(offset);
  }

  /**
   * Verifies that the window holds record `n` of the list, unchanged. The body of an encrypted put
   * is verified when it is decrypted.
   */
  private prove({ headers, proofs }: CopyList, n: number, offset: number, length: number): void {
    const { window } = this;
    const at = offset - this.windowFrom;
    const bodyAt = at + frameHeaderBytes;
    const whole =
      window.readUInt32BE(at) === length && frameIsWhole(window, at, length, this.seed, offset);
    if (!whole) throw this.corrupted(offset);
    checkRecord(window, bodyAt, length, this.opener !== null);
    const header = n * recordHeaderBytes;
    const headerEnd = header + recordHeaderBytes;
    if (window.compare(headers, header, headerEnd, bodyAt, bodyAt + recordHeaderBytes) !== 0)
      throw this.corrupted(offset);
    if (this.mac === null || window[bodyAt] !== kindPut) return;
    this.mac.sign(window, bodyAt, length, this.proof, 0, macBytes);
    if (this.proof.compare(proofs, n * macBytes, (n + 1) * macBytes) !== 0)
      throw this.corrupted(offset);
  }

  private lay(offset: number, length: number, expired: boolean, image: Buffer, to: number): number {
    const { window } = this;
    const at = offset - this.windowFrom + frameHeaderBytes;
    const bodyAt = to + frameHeaderBytes;
    const put = window[at] === kindPut;
    if (put && this.opener !== null) this.opener.open(window, at, length, offset);
    const sealed = this.opener !== null;
    const head = put ? recordHeaderBytes : length;
    window.copy(image, bodyAt, at, at + head);
    image.writeUInt32BE(markPlain, to + 4);
    if (!put || expired) {
      if (expired) {
        image[bodyAt] = kindTombstone;
        putSafe64(image, 0, bodyAt + expireAtAt);
      }
      image.writeUInt32BE(head, to);
      return bodyAt + head;
    }
    const textAt = at + (sealed ? recordTextAt : recordHeaderBytes);
    const textLength = length - (sealed ? sealedPutOverhead : recordHeaderBytes);
    window.copy(image, bodyAt + recordTextAt, textAt, textAt + textLength);
    if (this.opener?.compressed === true) image.writeUInt32BE(markCompressed, to + 4);
    image.writeUInt32BE(sealedPutOverhead + textLength, to);
    return bodyAt + sealedPutOverhead + textLength;
  }
}
