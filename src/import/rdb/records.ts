/**
 * Builds RDB data from keys that were read with commands, so that loading, checking and comparing
 * treat them like the keys of a snapshot.
 * @module
 */
import { footerBytes, versionIn } from "../../state/commands/rdb/payload.ts";
import { encodeLength, encodeString } from "../../state/commands/rdb/strings.ts";
import { timedHashVersion } from "../../state/commands/rdb/timed-hash.ts";
import { RdbInput } from "./input.ts";
import { marker } from "./scanner.ts";

/** A value in RDB format. */
export interface RdbValue {
  readonly type: number;
  /** The RDB version, which determines the meaning of some types. */
  readonly version: number;
  readonly parts: readonly Buffer[];
}

/** @param payload - A DUMP reply whose checksum was verified. */
export function valueIn(payload: Buffer): RdbValue {
  const parts = [payload.subarray(1, -footerBytes)];
  return { type: payload[0], version: versionIn(payload), parts };
}

/** @param expireAt - Milliseconds since 1970. Negative if the key does not expire. */
export function keyRecord(key: Uint8Array, value: RdbValue, expireAt: bigint): Buffer[] {
  const record = [Buffer.of(value.type), encodeString(key)].concat(value.parts);
  if (expireAt < 0n) return record;
  const expiry = Buffer.alloc(9, marker.expiryMs);
  expiry.writeBigInt64LE(BigInt.asIntN(64, expireAt), 1);
  return [expiry, ...record];
}

export const libraryRecord = (source: Buffer): Buffer[] => [
  Buffer.of(marker.function),
  encodeString(source),
];

/** Complete RDB data with these records of one database. */
export function inputOf(version: number, database: number, records: Buffer[]): RdbInput {
  const magic = version === timedHashVersion.valkey ? "VALKEY" : "REDIS";
  const header = Buffer.from(magic + String(version).padStart(9 - magic.length, "0"));
  // A checksum of zero is not verified.
  const end = Buffer.alloc(9).fill(marker.end, 0, 1);
  const parts = [header, Buffer.of(marker.database), encodeLength(database)].concat(records, end);
  let next = 0;
  return new RdbInput(async () => {
    const from = next;
    for (let bytes = 0; next < parts.length && bytes < 256 * 1024; next++)
      bytes += parts[next].length;
    return from === next ? null : Buffer.concat(parts.slice(from, next));
  });
}
