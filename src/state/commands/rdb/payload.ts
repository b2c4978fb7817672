/**
 * DUMP payloads: `type u8 | value | RDB version u16 | CRC-64`, the last two little-endian
 * (cluster.c of Redis 7.0).
 * @module
 */
import type { Features } from "../../../base/feature-level.ts";
import { crc64 } from "./crc64.ts";
import { encodeString } from "./strings.ts";

/** A payload gets the lowest version that supports its type, so that most servers accept it. */
const versionOf = (type: number): number =>
  type === rdbType.setListpack || type === rdbType.activeStream ? 11 : 10;
export const footerBytes = 10;

/** Types of values in RDB files (rdb.h). */
export const rdbType = {
  string: 0,
  list: 1,
  set: 2,
  zsetText: 3,
  hash: 4,
  zset: 5,
  module: 7,
  hashZipmap: 9,
  listZiplist: 10,
  setIntset: 11,
  zsetZiplist: 12,
  hashZiplist: 13,
  listZiplists: 14,
  /** Written by Redis 5.0 to 6.2. */
  oldStream: 15,
  hashListpack: 16,
  zsetListpack: 17,
  listNodes: 18,
  /** Written by Redis 7.0. */
  stream: 19,
  setListpack: 20,
  /** Adds the consumers' active times. */
  activeStream: 21,
  /** Redis 8.6 adds the messages of idempotent producers. */
  producedStream: 26,
  /** Redis 8.8 adds the entries that XNACK has released. */
  releasedStream: 27,
} as const;

/** Each type includes all parts of the earlier ones. */
export const streamTypes: readonly number[] = [
  rdbType.oldStream,
  rdbType.stream,
  rdbType.activeStream,
  rdbType.producedStream,
  rdbType.releasedStream,
];

/** @param parts - The encoded value. @param needed - The first RDB version with this type. */
export function sealPayload(
  type: number,
  parts: readonly Uint8Array[],
  needed = versionOf(type),
): Buffer {
  return sealParts([Buffer.from([type]), ...parts], needed);
}

/** Adds version and checksum. */
export function sealParts(
  parts: readonly Uint8Array[],
  needed = versionOf(parts[0]?.[0] ?? 0),
): Buffer {
  const payload = Buffer.concat([...parts, Buffer.alloc(footerBytes)]);
  const footerAt = payload.length - footerBytes;
  payload.writeUInt16LE(needed, footerAt);
  payload.writeBigUInt64LE(crc64(payload, footerAt + 2), footerAt + 2);
  return payload;
}

/** The payload of a string. */
export function stringPayload(value: Uint8Array): Buffer {
  return sealPayload(rdbType.string, [encodeString(value)]);
}

/** Redis 8.8 has version 14, and Valkey 9 has 80. */
export const isKnownVersion = (found: number): boolean => found <= 14 || found === 80;

/** The RDB version in the footer of a payload. */
export const versionIn = (payload: Buffer): number =>
  payload.readUInt16LE(payload.length - footerBytes);

/** The version of Redis 8.10, which adds compact hashes and keeps the layout of all other types. */
const compactHashVersion = 15;
export const compactHashTypes: readonly number[] = [29, 30, 31, 32];

/** True if a valid payload holds a compact hash, which Strongroom cannot read. */
export const isCompactHash = (payload: Buffer): boolean =>
  versionIn(payload) === compactHashVersion && compactHashTypes.includes(payload[0]);

/**
 * True if version and checksum are valid.
 * @param features - Without them, only the versions that every feature level accepts are valid.
 */
export function isPayload(payload: Buffer, features?: Features): boolean {
  const footerAt = payload.length - footerBytes;
  if (footerAt < 0) return false;
  const version = versionIn(payload);
  const isNewer = version === compactHashVersion && features?.has("rdb-version-15") === true;
  if (!isKnownVersion(version) && !isNewer) return false;
  return crc64(payload, footerAt + 2) === payload.readBigUInt64LE(footerAt + 2);
}
