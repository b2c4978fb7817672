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
import { frameHeaderBytes } from "../../../../formats/files/framing.ts";
import type { MacKey } from "../../../../platform/crypto/primitives.ts";
import { copyBytes, copyWords, ranksOf, viewOf } from "./bytes.ts";
import { hintKind } from "./file-names.ts";
import { macBytes, signTagged } from "./header.ts";

export const hintOffsetAt = recordHeaderBytes;
export const hintLengthAt = recordHeaderBytes + 4;
export const hintEntryBytes = recordHeaderBytes + 8;

export const hintHeadBytes = 65;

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

export function encodeHint(identity: HintIdentity, hint: HintEntries, key: MacKey): Buffer {
  const controls = readControls(hint);
  const entriesBytes = hint.records * hintEntryBytes;
  const writer = new ByteWriter(hintHeadBytes + entriesBytes + controls.length * 8 + macBytes);
  writer.bytes(Buffer.from(hintKind.magic, "latin1")).u8(hintKind.version);
  writer.u32(identity.keyId).u32(identity.number).safe64(identity.length).bytes(identity.lastMac);
  writer.u32(hint.records).u32(controls.length);
  const at = writer.reserve(entriesBytes);
  sortInto(hint, writer.buffer, at);
  for (const { offset, length } of controls) writer.u32(offset).u32(length);
  return writer.bytes(hintMac(key, writer.view(), controls)).view();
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
 * @param segment - The segment's file, to read the control records.
 * @returns null unless the hint file is complete, authentic and belongs to this segment.
 */
export function decodeHint(
  identity: HintIdentity,
  data: Buffer,
  key: MacKey,
  segment: SegmentBytes,
): DecodedHint | null {
  if (data.length < hintHeadBytes + macBytes) return null;
  const signed = data.subarray(0, data.length - macBytes);
  const reader = new ByteReader(signed);
  if (reader.bytes(8).toString("latin1") !== hintKind.magic) return null;
  if (reader.u8() !== hintKind.version || reader.u32() !== identity.keyId) return null;
  if (reader.u32() !== identity.number || reader.u64() !== BigInt(identity.length)) return null;
  if (Buffer.compare(reader.bytes(macBytes), identity.lastMac) !== 0) return null;
  const records = reader.u32();
  const count = reader.u32();
  if (records * hintEntryBytes + count * 8 !== reader.left) return null;
  const entries = reader.bytes(records * hintEntryBytes);
  const controls = bodiesOf(reader, identity.length, segment);
  if (controls === null) return null;
  const mac = hintMac(key, signed, controls);
  if (!equalBytes(mac, data.subarray(signed.length))) return null;
  return { records, entries, controls, proofs: noProofs };
}

/** Reads the control records listed next. Returns null if one lies outside the segment. */
function bodiesOf(
  reader: ByteReader,
  segmentBytes: number,
  segment: SegmentBytes,
): HintControl[] | null {
  const controls: HintControl[] = [];
  let total = 0;
  while (reader.left > 0) {
    const offset = reader.u32();
    const length = reader.u32();
    total += length;
    const at = offset + frameHeaderBytes;
    if (total > segmentBytes || at + length > segmentBytes) return null;
    const body = Buffer.allocUnsafe(length);
    if (segment.read(body, at) !== length) return null;
    controls.push({ offset, length, body });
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
