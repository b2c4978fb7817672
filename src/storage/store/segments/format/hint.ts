/**
 * The hint file for a closed segment: every record without its body, sorted by physical key. With a
 * hint, the segment need not be read at startup. A hint that is missing or corrupted is rebuilt
 * from the segment.
 *
 *   magic 8 | version u8 | key_id u32 | number u32 | segment length u64 | last commit MAC 32
 *   | records u32 | controls u32 | record 54 * records | (offset u32 | length u32) * controls
 *   | MAC 32
 *   record: the record's own header 46 (codec/record.ts) | offset u32 | length u32
 *
 * The hint does not repeat the bodies of control records: they are read from the segment. The MAC
 * covers them after the other data.
 *
 * The file for an opaque segment fills whole blocks, and has the outer layer after its label:
 *   label (magic 8 | version u8 = 2 | key_id u32 | zeros 3) | hint as above | zeros
 * @module
 */

import {
  ByteReader,
  ByteWriter,
  detachBuffer,
  equalBytes,
  putU32,
} from "../../../../base/bytes.ts";
import { kindControl, physicalAt, recordHeaderBytes } from "../../../../formats/codec/record.ts";
import { alignUp, frameHeaderBytes } from "../../../../formats/files/framing.ts";
import { pieceEnd, pieceStart, readPieces } from "../../../../formats/files/outer-layer.ts";
import type { MacKey, XtsKey } from "../../../../platform/crypto/primitives.ts";
import { copyBytes, copyWords, ranksOf, viewOf } from "./bytes.ts";
import { hintKind } from "./file-names.ts";
import { macBytes, signTagged } from "./header.ts";
import type { FileKeys } from "./segment-keys.ts";

export const hintOffsetAt = recordHeaderBytes;
export const hintLengthAt = recordHeaderBytes + 4;
export const hintEntryBytes = recordHeaderBytes + 8;

export const hintHeadBytes = 65;
export const hintLabelBytes = 16;
/** A hint file shares its segment's outer key, so its tweaks lie beyond those of any segment. */
export const hintPosition = 2 ** 44;
const opaqueVersion = 2;

/** The label keeps the key id readable, for the proof that a key is unused. */
function labelOf(keyId: number): Buffer {
  const writer = new ByteWriter(hintLabelBytes).bytes(Buffer.from(hintKind.magic, "latin1"));
  return writer.u8(opaqueVersion).u32(keyId).bytes(Buffer.alloc(3)).view();
}

/** Decrypts a hint file, or its beginning, in place. @returns What follows the label. */
export function decryptHint(data: Buffer, outer: XtsKey | null): Buffer {
  if (outer === null) return data;
  const hint = data.subarray(hintLabelBytes, pieceStart(data.length));
  outer.decrypt(hint, 0, hint.length, hintPosition + hintLabelBytes);
  return hint;
}

export interface HintIdentity {
  readonly keyId: number;
  readonly number: number;
  /** Size of the closed segment in bytes. */
  readonly length: number;
  /** MAC of its last commit, or the header's chain MAC if it has no commit. */
  readonly lastMac: Buffer;
}

/** Collects the hint entries of one segment while it is written or read. */
export class HintEntries {
  records = 0;
  entries: Buffer;
  readonly controls = new ByteWriter(256);
  /** Used bytes of `entries`. */
  used = 0;

  constructor(records = 64) {
    this.entries = Buffer.allocUnsafeSlow(records * hintEntryBytes);
  }

  /** Adds the put, tombstone or control record at `bodyAt`. @param offset - Offset of its frame. */
  add(buffer: Buffer, bodyAt: number, length: number, offset: number): void {
    if (buffer[bodyAt] === kindControl) {
      this.controls.u32(offset).u32(length);
      this.controls.bytes(buffer.subarray(bodyAt, bodyAt + length));
      return;
    }
    if (this.used === this.entries.length) {
      const larger = Buffer.allocUnsafeSlow(this.entries.length * 2);
      this.entries.copy(larger);
      detachBuffer(this.entries);
      this.entries = larger;
    }
    const { entries, used } = this;
    copyBytes(buffer, bodyAt, entries, used, recordHeaderBytes);
    putU32(entries, offset, used + hintOffsetAt);
    putU32(entries, length, used + hintLengthAt);
    this.used += hintEntryBytes;
    this.records++;
  }

  /** Removes the entries added since `mark()`, because their run has no commit. */
  reset(mark: { readonly records: number; readonly controls: number }): void {
    this.records = mark.records;
    this.used = mark.records * hintEntryBytes;
    this.controls.at = mark.controls;
  }

  mark(): { records: number; controls: number } {
    return { records: this.records, controls: this.controls.at };
  }

  view(): Buffer {
    return this.entries.subarray(0, this.used);
  }

  /** Removes all entries but keeps the memory for the next segment. */
  clear(): this {
    this.reset({ records: 0, controls: 0 });
    return this;
  }
}

export function encodeHint(
  identity: HintIdentity,
  hint: HintEntries,
  { mac, outer }: FileKeys,
): Buffer {
  const controls = readControls(hint);
  const entriesBytes = hint.records * hintEntryBytes;
  const from = outer === null ? 0 : hintLabelBytes;
  const bytes = from + hintHeadBytes + entriesBytes + controls.length * 8 + macBytes;
  const writer = new ByteWriter(outer === null ? bytes : alignUp(bytes));
  writer.reserve(from);
  writer.bytes(Buffer.from(hintKind.magic, "latin1")).u8(hintKind.version);
  writer.u32(identity.keyId).u32(identity.number).safe64(identity.length).bytes(identity.lastMac);
  writer.u32(hint.records).u32(controls.length);
  const at = writer.reserve(entriesBytes);
  sortInto(hint, writer.buffer, at);
  for (const { offset, length } of controls) writer.u32(offset).u32(length);
  writer.bytes(hintMac(mac, writer.view().subarray(from), controls));
  if (outer === null) return writer.view();
  const data = writer.bytes(Buffer.alloc(alignUp(bytes) - bytes)).view();
  outer.encrypt(data, data, hintPosition);
  labelOf(identity.keyId).copy(data);
  return data;
}

function hintMac(key: MacKey, signed: Buffer, controls: readonly HintControl[]): Buffer {
  return signTagged(key, "H", signed, ...controls.map(({ body }) => body));
}

/**
 * Sorts the entries by the first 32 bits of the physical key, so that the index is filled in order
 * at startup. Sequential writes to the index cause fewer cache misses than sequential reads of the
 * hint.
 */
function sortInto(hint: HintEntries, target: Buffer, at: number): void {
  const entries = viewOf(hint.view());
  const heads = new Uint32Array(hint.records);
  for (let i = 0; i < heads.length; i++)
    heads[i] = entries.getUint32(i * hintEntryBytes + physicalAt);
  const ranks = ranksOf(heads);
  const sorted = viewOf(target);
  for (let i = 0; i < heads.length; i++) {
    const to = at + ranks[i] * hintEntryBytes;
    copyWords(entries, i * hintEntryBytes, sorted, to, hintEntryBytes);
  }
  detachBuffer(heads);
  detachBuffer(ranks);
}

export interface DecodedHint {
  readonly records: number;
  readonly entries: Buffer;
  readonly controls: readonly HintControl[];
  /** `ScanResult.proofs` of a scanned unencrypted segment; otherwise empty. */
  readonly proofs: Buffer;
}

const noProofs = Buffer.alloc(0);

/** A control record of the segment: the location of its frame and its body. */
interface HintControl {
  readonly offset: number;
  readonly length: number;
  readonly body: Buffer;
}

/** Reads from the hint's segment, like `DiskFile.read`. */
interface SegmentBytes {
  read(target: Uint8Array, position: number): number;
}

/**
 * @param file - The contents of the hint file, which are decrypted in place.
 * @param segment - The segment's file, to read the control records.
 * @returns null unless the hint file is complete, authentic and belongs to this segment.
 */
export function decodeHint(
  identity: HintIdentity,
  file: Buffer,
  { mac, outer }: FileKeys,
  segment: SegmentBytes,
): DecodedHint | null {
  if (outer !== null && !labelOf(identity.keyId).equals(file.subarray(0, hintLabelBytes)))
    return null;
  const data = decryptHint(file, outer);
  if (data.length < hintHeadBytes + macBytes) return null;
  const reader = new ByteReader(data);
  if (reader.bytes(8).toString("latin1") !== hintKind.magic) return null;
  if (reader.u8() !== hintKind.version || reader.u32() !== identity.keyId) return null;
  if (reader.u32() !== identity.number || reader.u64() !== BigInt(identity.length)) return null;
  if (Buffer.compare(reader.bytes(macBytes), identity.lastMac) !== 0) return null;
  const records = reader.u32();
  const count = reader.u32();
  const signedBytes = hintHeadBytes + records * hintEntryBytes + count * 8;
  const end = signedBytes + macBytes;
  if (file.length !== (outer === null ? end : alignUp(hintLabelBytes + end))) return null;
  if (data.subarray(end).some((byte) => byte !== 0)) return null;
  const entries = reader.bytes(records * hintEntryBytes);
  const controls = bodiesOf(
    new ByteReader(reader.bytes(count * 8)),
    identity.length,
    segment,
    outer,
  );
  if (controls === null) return null;
  const expected = hintMac(mac, data.subarray(0, signedBytes), controls);
  if (!equalBytes(expected, reader.bytes(macBytes))) return null;
  return { records, entries, controls, proofs: noProofs };
}

/** Reads the control records listed next. Returns null if one lies outside the segment. */
function bodiesOf(
  reader: ByteReader,
  segmentBytes: number,
  segment: SegmentBytes,
  outer: XtsKey | null,
): HintControl[] | null {
  const controls: HintControl[] = [];
  let total = 0;
  while (reader.left > 0) {
    const offset = reader.u32();
    const length = reader.u32();
    total += length;
    const at = offset + frameHeaderBytes;
    if (total > segmentBytes || at + length > segmentBytes) return null;
    const from = pieceStart(at);
    const pieces = Buffer.allocUnsafe(pieceEnd(at + length) - from);
    if (from + readPieces(segment, outer, pieces, from) < at + length) return null;
    controls.push({ offset, length, body: pieces.subarray(at - from, at - from + length) });
  }
  return controls;
}

function readControls(hint: HintEntries): HintControl[] {
  const reader = new ByteReader(hint.controls.finish());
  const controls: HintControl[] = [];
  while (reader.left > 0) {
    const offset = reader.u32();
    const length = reader.u32();
    controls.push({ offset, length, body: reader.bytes(length) });
  }
  return controls;
}

/** Converts entries collected from a scan of the segment. */
export function toDecodedHint(hint: HintEntries, proofs: Buffer = noProofs): DecodedHint {
  return { records: hint.records, entries: hint.view(), controls: readControls(hint), proofs };
}

/** Restores the Buffers, which structured cloning turns into Uint8Arrays. */
export function asBuffers(hint: DecodedHint): DecodedHint {
  const own = (bytes: Uint8Array) =>
    Buffer.from(bytes.buffer as ArrayBuffer, bytes.byteOffset, bytes.byteLength);
  const controls = hint.controls.map((control) => ({ ...control, body: own(control.body) }));
  const { records, entries, proofs } = hint;
  return { records, entries: own(entries), controls, proofs: own(proofs) };
}
