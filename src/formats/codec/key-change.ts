/**
 * Body of opcode 0x05, a keyring change: `version | stamp | sub-tag | fields`. Each change
 * specifies the state that it expects (the active key, or the wrapped keys that it replaces), so
 * that two operators acting at the same time cannot undo each other's changes. Format:
 * docs/formats/log-entry.md.
 * @module
 */

import { assert, assertInteger, unreachable } from "../../base/assert.ts";
import type { KeyId } from "../../base/brand.ts";
import { ByteReader, ByteWriter } from "../../base/bytes.ts";
import { StrongroomError } from "../../base/errors.ts";
import {
  clusterBytes,
  controlOpcodes,
  readHead,
  readInitialLevel,
  splitTrailer,
  writeHead,
  writeInitialLevel,
} from "./control.ts";
import { entryHeaderBytes, entryHeaderIn } from "./log-entry.ts";
import {
  type Registration,
  readRegistration,
  readRegistrations,
  writeRegistration,
  writeRegistrations,
} from "./registration.ts";
import { noStamp, requestBytes, type Stamp } from "./stamp.ts";
import {
  type Purpose,
  purposeNumber,
  purposeOf,
  readKeyId,
  readText,
  readWrappedKeys,
  type WrappedKey,
  writeWrappedKeys,
} from "./wrapped-keys.ts";

/** Offset of the sub-tag in a body, after version, request id and time. */
export const subTagAt = 1 + requestBytes + 8;
const digestBytes = 32;
const indexKeyBytes = 32;
export const reasonBytesMax = 1024;

export type KeyChange =
  /** First half of a rotation. Refused unless `previous` is the active key of this purpose. */
  | {
      readonly kind: "add";
      readonly keyId: KeyId;
      readonly purpose: Purpose;
      readonly previous: KeyId;
      readonly wrappedKeys: readonly WrappedKey[];
    }
  /**
   * Second half of a rotation. The registrations are for `keyId` and include the proposer's own.
   */
  | {
      readonly kind: "activate";
      readonly keyId: KeyId;
      readonly purpose: Purpose;
      readonly previous: KeyId;
      readonly registrations: readonly Registration[];
    }
  /** `replaces`: SHA-256 of the encoded wrapped keys to be replaced. */
  | {
      readonly kind: "rewrap";
      readonly keyId: KeyId;
      readonly replaces: Uint8Array;
      readonly wrappedKeys: readonly WrappedKey[];
    }
  | { readonly kind: "fence"; readonly keyId: KeyId }
  | { readonly kind: "retire"; readonly keyId: KeyId }
  | { readonly kind: "enable-storage" }
  | { readonly kind: "enable-log" }
  /**
   * Lets a halted node skip the entry at `index`, whose bytes have this SHA-256. The log continues
   * after it with an entry whose previous digest is `next`.
   */
  | {
      readonly kind: "skip";
      readonly index: number;
      readonly digest: Uint8Array;
      readonly next: Uint8Array;
      readonly reason: string;
    }
  | { readonly kind: "feature-level"; readonly level: number }
  /** The index key of an unencrypted database, in plaintext. Valid only as the first log entry. */
  | {
      readonly kind: "clear-index-key";
      readonly cluster: Uint8Array;
      readonly keyId: KeyId;
      readonly raw: Uint8Array;
      readonly registration: Registration;
      /** See `InitialLevel`. */
      readonly level?: number;
    };

export type Skip = KeyChange & { readonly kind: "skip" };

export const subTags = {
  add: 1,
  activate: 2,
  rewrap: 3,
  fence: 4,
  retire: 5,
  "enable-storage": 6,
  "enable-log": 7,
  skip: 8,
  "feature-level": 9,
  "clear-index-key": 10,
} as const satisfies Record<KeyChange["kind"], number>;

/** Returns the SHA-256 of the encoded wrapped keys, as used by `replaces`. */
export function wrappedKeysDigest(
  wrappedKeys: readonly WrappedKey[],
  sha256: (data: Uint8Array) => Buffer,
): Buffer {
  const writer = new ByteWriter(512);
  writeWrappedKeys(writer, wrappedKeys);
  return sha256(writer.view());
}

/** Encodes the body, without opcode and trailer. */
export function encodeKeyChange(change: KeyChange, stamp: Stamp = noStamp): Buffer {
  const writer = new ByteWriter(512);
  writeHead(writer, stamp);
  writer.u8(subTags[change.kind]);
  switch (change.kind) {
    case "add":
      writer.u32(change.keyId).u8(purposeNumber(change.purpose)).u32(change.previous);
      writeWrappedKeys(writer, change.wrappedKeys);
      break;
    case "activate":
      writer.u32(change.keyId).u8(purposeNumber(change.purpose)).u32(change.previous);
      writeRegistrations(writer, change.registrations);
      break;
    case "rewrap":
      assert(change.replaces.length === digestBytes);
      writer.u32(change.keyId).bytes(change.replaces);
      writeWrappedKeys(writer, change.wrappedKeys);
      break;
    case "fence":
    case "retire":
      writer.u32(change.keyId);
      break;
    case "enable-storage":
    case "enable-log":
      break;
    case "skip":
      writeSkip(writer, change);
      break;
    case "feature-level":
      writer.u32(change.level);
      break;
    case "clear-index-key":
      assert(change.raw.length === indexKeyBytes && change.cluster.length === clusterBytes);
      writer.bytes(change.cluster).u32(change.keyId).bytes(change.raw);
      writeRegistration(writer, change.registration);
      writeInitialLevel(writer, change);
      break;
    default:
      unreachable(change);
  }
  return writer.finish();
}

function writeSkip(writer: ByteWriter, skip: Skip): void {
  const reason = Buffer.from(skip.reason, "utf8");
  assert(reason.length <= reasonBytesMax);
  assert(skip.digest.length === digestBytes && skip.next.length === digestBytes);
  assertInteger(skip.index, { min: 1, max: Number.MAX_SAFE_INTEGER });
  writer.safe64(skip.index).bytes(skip.digest).bytes(skip.next);
  writer.u16(reason.length).bytes(reason);
}

/** @throws FORMAT_VERSION, FORMAT_RANGE, FORMAT_TRUNCATED, FORMAT_TRAILING. */
export function decodeKeyChange(body: Buffer): KeyChange {
  const reader = new ByteReader(body);
  readHead(reader);
  const change = readChange(reader);
  reader.finish();
  return change;
}

function readChange(reader: ByteReader): KeyChange {
  switch (reader.u8()) {
    case subTags.add:
      return { kind: "add", ...readRotation(reader), wrappedKeys: readWrappedKeys(reader) };
    case subTags.activate: {
      const rotation = readRotation(reader);
      return { kind: "activate", ...rotation, registrations: readRegistrations(reader) };
    }
    case subTags.rewrap: {
      const keyId = readKeyId(reader);
      const replaces = Buffer.from(reader.bytes(digestBytes));
      return { kind: "rewrap", keyId, replaces, wrappedKeys: readWrappedKeys(reader) };
    }
    case subTags.fence:
      return { kind: "fence", keyId: readKeyId(reader) };
    case subTags.retire:
      return { kind: "retire", keyId: readKeyId(reader) };
    case subTags["enable-storage"]:
      return { kind: "enable-storage" };
    case subTags["enable-log"]:
      return { kind: "enable-log" };
    case subTags.skip:
      return readSkip(reader);
    case subTags["feature-level"]:
      return { kind: "feature-level", level: reader.u32() };
    case subTags["clear-index-key"]:
      return {
        kind: "clear-index-key",
        cluster: Buffer.from(reader.bytes(clusterBytes)),
        keyId: readKeyId(reader),
        raw: Buffer.from(reader.bytes(indexKeyBytes)),
        registration: readRegistration(reader),
        ...readInitialLevel(reader),
      };
    default:
      throw new StrongroomError("FORMAT_RANGE", "unknown keyring change");
  }
}

function readRotation(reader: ByteReader): { keyId: KeyId; purpose: Purpose; previous: KeyId } {
  return {
    keyId: readKeyId(reader),
    purpose: purposeOf(reader.u8()),
    previous: readKeyId(reader),
  };
}

function readSkip(reader: ByteReader): KeyChange {
  const index = reader.safe64();
  if (index === 0) throw new StrongroomError("FORMAT_RANGE", "skip of index 0");
  const digest = Buffer.from(reader.bytes(digestBytes));
  const next = Buffer.from(reader.bytes(digestBytes));
  const length = reader.u16();
  if (length > reasonBytesMax) throw new StrongroomError("FORMAT_RANGE", "reason too long");
  return { kind: "skip", index, digest, next, reason: readText(reader, length) };
}

/** Null if the entry is not a key change, or if no node can apply it. */
export function keyChangeIn(entry: Buffer): KeyChange | null {
  const isChange = entry[entryHeaderBytes] === controlOpcodes.keyChange;
  if (!isChange || entryHeaderIn(entry)?.keyId !== 0) return null;
  const trailer = splitTrailer(entry.subarray(entryHeaderBytes + 1));
  try {
    return trailer === null ? null : decodeKeyChange(Buffer.from(trailer.body));
  } catch (error) {
    if (!(error instanceof StrongroomError)) throw error;
    return null;
  }
}
