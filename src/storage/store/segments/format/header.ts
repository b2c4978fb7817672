/**
 * The header of a store segment: its owner, its key, and the last commit before the segment. The
 * MAC covers the header and the segment number, so a segment cannot be renamed, swapped or
 * continued by another.
 *
 * Body of the header block (files/header.ts). Permanent format: change it only by adding a version.
 *   cluster 16 | group u16 | number u32 | mode u8 | key_id u32 | node16 u16 | epoch u16 | salt 32
 *   | chain number u64 | chain MAC 32 | MAC 32
 * @module
 */
import { assert } from "../../../../base/assert.ts";
import { ByteReader, ByteWriter, equalBytes } from "../../../../base/bytes.ts";
import { StrongroomError } from "../../../../base/errors.ts";
import { decodeFileHeader, encodeFileHeader } from "../../../../formats/files/header.ts";
import type { SealedPlace } from "../../../../formats/sealed/place.ts";
import type { MacKey } from "../../../../platform/crypto/primitives.ts";
import { segmentKind } from "./file-names.ts";

export const macBytes = 32;
export const saltBytes = 32;

export interface SegmentHeader {
  readonly number: number;
  /** 0 if the segment is unencrypted. */
  readonly keyId: number;
  /** True if the segment and its hint file have the outer layer. */
  readonly opaque: boolean;
  readonly node16: number;
  /** 0 in an unencrypted segment. */
  readonly epoch: number;
  readonly salt: Buffer;
  /** Number and MAC of the commit before this segment's first. Zeros if the compactor wrote it. */
  readonly chainNumber: number;
  readonly chainMac: Buffer;
}

const modes = { sealed: 0, clear: 1, opaque: 2 } as const;

function modeOf({ keyId, opaque }: SegmentHeader): number {
  if (keyId === 0) return modes.clear;
  return opaque ? modes.opaque : modes.sealed;
}

function bodyBeforeMac(place: SealedPlace, header: SegmentHeader): ByteWriter {
  assert(header.salt.length === saltBytes && header.chainMac.length === macBytes);
  const writer = new ByteWriter(160);
  writer.bytes(place.cluster).u16(place.group).u32(header.number);
  writer.u8(modeOf(header)).u32(header.keyId).u16(header.node16).u16(header.epoch);
  return writer.bytes(header.salt).safe64(header.chainNumber).bytes(header.chainMac);
}

/** Computes the MAC of a header. The manifest also uses it to identify the segment. */
export function headerMac(place: SealedPlace, header: SegmentHeader, key: MacKey): Buffer {
  return signTagged(key, "S", bodyBeforeMac(place, header).view());
}

/** Computes the HMAC of the data, prefixed with a letter that identifies its purpose. */
export function signTagged(key: MacKey, use: "S" | "H" | "C", ...parts: Uint8Array[]): Buffer {
  const tagged = Buffer.concat([Buffer.from(use, "latin1"), ...parts]);
  const mac = Buffer.alloc(macBytes);
  key.sign(tagged, 0, tagged.length, mac, 0, macBytes);
  return mac;
}

/** @returns The header block. */
export function encodeSegmentHeader(
  place: SealedPlace,
  header: SegmentHeader,
  key: MacKey,
): Buffer {
  const writer = bodyBeforeMac(place, header);
  return encodeFileHeader(segmentKind, writer.bytes(headerMac(place, header, key)).view());
}

/** Input for a writer to start a segment. Can be cloned between threads. */
export interface SegmentPlan {
  readonly path: string;
  readonly hintPath: string;
  readonly directory: string;
  readonly number: number;
  /** The encoded header block. */
  readonly header: Uint8Array;
  /** 0 if unencrypted. */
  readonly keyId: number;
  readonly node16: number;
  readonly epoch: number;
  /** See segment-keys.ts. The writer zeroes its copies. A key that the segment lacks is empty. */
  readonly subkey: Uint8Array;
  readonly macKey: Uint8Array;
  readonly outerKey: Uint8Array;
  readonly prefix: Uint8Array;
  readonly chainMac: Uint8Array;
  /** Maximum number of records sealed with the subkey. */
  readonly sealsMax: number;
}

export interface ReadHeader {
  readonly header: SegmentHeader;
  readonly mac: Buffer;
}

/**
 * Decodes a header block. The caller must check the MAC with `checkHeaderMac`, because only the
 * decoded header names the key.
 * @throws FILE_HEADER_DAMAGED, FORMAT_VERSION, STORE_FOREIGN.
 */
export function decodeSegmentHeader(
  place: SealedPlace,
  number: number,
  block: Buffer,
  path: string,
): ReadHeader {
  const reader = new ByteReader(decodeFileHeader(segmentKind, block, path));
  const cluster = reader.bytes(16);
  const group = reader.u16();
  if (Buffer.compare(cluster, place.cluster) !== 0 || group !== place.group)
    throw new StrongroomError("STORE_FOREIGN", `${path}: belongs to another cluster or group`);
  const found = reader.u32();
  if (found !== number) throw new StrongroomError("STORE_FOREIGN", `${path}: has number ${found}`);
  const mode = reader.u8();
  const header = {
    number,
    opaque: mode === modes.opaque,
    keyId: reader.u32(),
    node16: reader.u16(),
    epoch: reader.u16(),
    salt: Buffer.from(reader.bytes(saltBytes)),
    chainNumber: reader.safe64(),
    chainMac: Buffer.from(reader.bytes(macBytes)),
  };
  const mac = Buffer.from(reader.bytes(macBytes));
  reader.finish();
  if (mode !== modeOf(header))
    throw new StrongroomError("FORMAT_VERSION", `${path}: encryption mode and key id do not match`);
  return { header, mac };
}

/** @throws FILE_MAC_MISMATCH */
export function checkHeaderMac(
  place: SealedPlace,
  read: ReadHeader,
  key: MacKey,
  path: string,
): void {
  if (!equalBytes(headerMac(place, read.header, key), read.mac))
    throw new StrongroomError("FILE_MAC_MISMATCH", path);
}
