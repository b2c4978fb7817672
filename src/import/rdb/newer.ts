/**
 * Data from servers that are newer than Redis 8.8 and Valkey 9.1. A new RDB version adds types and
 * opcodes, and keeps the layout of the existing ones, so the import reads those that it knows.
 * Hazard: a new type may have the number that another server uses for a different layout.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { crc64 } from "../../state/commands/rdb/crc64.ts";
import {
  compactHashTypes,
  footerBytes,
  isKnownVersion,
  sealParts,
  versionIn,
} from "../../state/commands/rdb/payload.ts";
import type { Typed } from "./chunks.ts";

/** The last known version of each server, and its highest type. */
const redis = { version: 14, typeMax: 28 } as const;
const valkey = { version: 80, typeMax: 22 } as const;

const compactHashOpcode = 242;

export const isOfValkey = (version: number): boolean => version >= valkey.version;

const lastKnown = (version: number) => (isOfValkey(version) ? valkey : redis);

/** The import cannot even skip such an item, because it does not know where the item ends. */
export const unreadable = (detail: string) => new StrongroomError("IMPORT_FORMAT_UNKNOWN", detail);

/** True for a hash whose field names are in a shared template. It holds nothing but its fields. */
export const isCompactHashType = ({ type, version }: Typed): boolean =>
  version > redis.version && !isOfValkey(version) && compactHashTypes.includes(type);

/** Describes a type that a newer server has added. Null for all other types. */
export function newerType({ type, version }: Typed): string | null {
  if (isKnownVersion(version) || type <= lastKnown(version).typeMax) return null;
  if (isCompactHashType({ type, version })) return `a compact hash of Redis 8.10, type ${type}`;
  return `a value of type ${type} in RDB version ${version}`;
}

export function unknownOpcode(code: number, version: number): string {
  if (code === compactHashOpcode && version > redis.version && !isOfValkey(version))
    return "the templates of the compact hashes of Redis 8.10";
  return `the opcode ${code} in RDB version ${version}`;
}

/** Like `newerType`, for the payload of DUMP or RESTORE. */
function newerTypeIn(payload: Buffer): string | null {
  if (payload.length <= footerBytes) return null;
  return newerType({ type: payload[0], version: versionIn(payload) });
}

/**
 * Gives a newer payload a version that the target accepts. Any other payload is returned unchanged,
 * including one with a wrong checksum. The caller must have ruled out a newer type.
 */
export function withKnownVersion(payload: Buffer): Buffer {
  if (payload.length < footerBytes || isKnownVersion(versionIn(payload))) return payload;
  const sumAt = payload.length - 8;
  if (crc64(payload, sumAt) !== payload.readBigUInt64LE(sumAt)) return payload;
  return sealParts([payload.subarray(0, -footerBytes)], lastKnown(versionIn(payload)).version);
}

/** The same for the payload of a key. @throws IMPORT_FORMAT_UNKNOWN for a newer type. */
export function readablePayload(payload: Buffer): Buffer {
  const newer = newerTypeIn(payload);
  if (newer !== null) throw unreadable(newer);
  return withKnownVersion(payload);
}
