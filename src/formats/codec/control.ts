/**
 * Unencrypted control entries: 0x03 registration, 0x04 bootstrap, 0x05 keyring change
 * (key-change.ts). They must be readable before the keys are available, and contain no secrets.
 *
 * Hazard: an attacker with write access to the log could forge a "retire", or a bootstrap with
 * copied wrapped keys. The bootstrap and all later control entries therefore end with `mac key_id
 * u32 | HMAC-SHA-256 32` over their position in the log and their body. Without the log key such an
 * entry cannot be created, moved, replayed or modified. Format: docs/formats/log-entry.md.
 * @module
 */
import { assert } from "../../base/assert.ts";
import type { KeyId } from "../../base/brand.ts";
import { ByteReader, ByteWriter } from "../../base/bytes.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { labels } from "../../base/labels.ts";
import { entryHeaderBytes, entryHeaderIn, opcode } from "./log-entry.ts";
import {
  type Registration,
  readRegistration,
  readRegistrations,
  writeRegistration,
  writeRegistrations,
} from "./registration.ts";
import { noStamp, readStamp, type Stamp, writeStamp } from "./stamp.ts";
import {
  purposes,
  readKeyId,
  readWrappedKeys,
  type WrappedKey,
  writeWrappedKeys,
} from "./wrapped-keys.ts";

export const controlOpcodes = {
  registration: opcode.registration,
  bootstrap: opcode.bootstrap,
  keyChange: opcode.keyring,
} as const;
export type ControlOpcode = (typeof controlOpcodes)[keyof typeof controlOpcodes];

const controlVersion = 1;
export const clusterBytes = 16;
/** `mac key_id u32 | HMAC 32`. */
export const trailerBytes = 36;
const domain = Buffer.from(labels.controlEntry, "latin1");

/** A DEK in the bootstrap entry. */
export interface BootstrapKey {
  readonly keyId: KeyId;
  readonly wrappedKeys: readonly WrappedKey[];
}

/** The end of the entry that creates a database. */
interface InitialLevel {
  /** The feature level at which the database starts. Level 1 is not encoded, and is the default. */
  readonly level?: number;
}

export function writeInitialLevel(writer: ByteWriter, { level = 1 }: InitialLevel): void {
  if (level > 1) writer.u32(level);
}

/** @throws FORMAT_RANGE. */
export function readInitialLevel(reader: ByteReader): InitialLevel {
  if (reader.left < 4) return {};
  const level = reader.u32();
  if (level < 2) throw new StrongroomError("FORMAT_RANGE", "invalid level of a new database");
  return { level };
}

export interface Bootstrap extends InitialLevel {
  readonly cluster: Uint8Array;
  readonly storage: BootstrapKey;
  readonly log: BootstrapKey;
  readonly index: BootstrapKey;
  readonly peer: BootstrapKey;
  /**
   * True if the store and log are encrypted from this entry on. Otherwise the database started out
   * unencrypted, and later entries enable encryption.
   */
  readonly sealed: boolean;
  readonly registrations: readonly Registration[];
}

/** The position of an entry in the log, which a control entry's MAC covers. */
export interface ControlPlace {
  readonly cluster: Uint8Array;
  readonly group: number;
  readonly session: bigint;
  readonly seq: number;
  /** Digest of the log up to the previous entry; see `EntryHeader`. */
  readonly previous: Uint8Array;
}

/** Returns true if the first byte of an unencrypted payload is the opcode of a control entry. */
export function isControlOpcode(first: number): first is ControlOpcode {
  return first >= controlOpcodes.registration && first <= controlOpcodes.keyChange;
}

/** @throws FORMAT_VERSION unless the next byte is 1. */
function readVersion(reader: ByteReader): void {
  if (reader.u8() !== controlVersion)
    throw new StrongroomError("FORMAT_VERSION", "unknown version of a control entry");
}

/** Writes `version | stamp`, the start of every body. */
export function writeHead(writer: ByteWriter, stamp: Stamp): void {
  writeStamp(writer.u8(controlVersion), stamp);
}

/** @throws FORMAT_VERSION, FORMAT_RANGE, FORMAT_TRUNCATED. */
export function readHead(reader: ByteReader): Stamp {
  readVersion(reader);
  return readStamp(reader);
}

/** Returns the request id and time of a body that was already decoded successfully. */
export function stampOf(body: Buffer): Stamp {
  return readHead(new ByteReader(body));
}

/**
 * Maximum number of entries that a proposer has in flight, and therefore the most that a
 * registration can drop.
 */
export const droppedEntriesMax = 2;

/**
 * Encodes `version | stamp | registration | cut_from u64`, without opcode and trailer.
 * @param cutFrom - The entries from this index up to the registration are dropped. 0 drops none.
 */
export function encodeRegistration(
  registration: Registration,
  stamp: Stamp = noStamp,
  cutFrom = 0,
): Buffer {
  const writer = new ByteWriter(96);
  writeHead(writer, stamp);
  writeRegistration(writer, registration);
  return writer.safe64(cutFrom).finish();
}

export function decodeRegistrationBody(body: Buffer): {
  registration: Registration;
  cutFrom: number;
} {
  const reader = new ByteReader(body);
  readHead(reader);
  const registration = readRegistration(reader);
  const cutFrom = reader.safe64();
  reader.finish();
  return { registration, cutFrom };
}

export function decodeRegistration(body: Buffer): Registration {
  return decodeRegistrationBody(body).registration;
}

/**
 * The first entry that the registration at `index` drops, or 0 if it drops none.
 * @throws FORMAT_RANGE unless that is one of the two entries before it; FORMAT_*.
 */
export function decodeCutFrom(body: Buffer, index: number): number {
  const { cutFrom } = decodeRegistrationBody(body);
  if (cutFrom !== 0 && (cutFrom >= index || cutFrom < index - droppedEntriesMax))
    throw new StrongroomError("FORMAT_RANGE", `entry ${index} cannot drop entry ${cutFrom}`);
  return cutFrom;
}

/**
 * The `cutFrom` of a log entry, without verifying its MAC; 0 for any other entry.
 * @param hasTrailer - False only before the bootstrap of an unencrypted log.
 */
export function cutFromIn(entry: Buffer, index: number, hasTrailer: boolean): number {
  if (entry[entryHeaderBytes] !== opcode.registration || entryHeaderIn(entry)?.keyId !== 0)
    return 0;
  const body = entry.subarray(entryHeaderBytes + 1, hasTrailer ? -trailerBytes : undefined);
  try {
    return decodeCutFrom(body, index);
  } catch (error) {
    if (!isStrongroomError(error)) throw error;
    return 0;
  }
}

/**
 * Encodes `version | stamp | cluster 16 | storage, log, index, peer: (key_id, wrapped keys) |
 * sealed u8 | count u32 | registrations | [level u32]`.
 */
export function encodeBootstrap(bootstrap: Bootstrap, stamp: Stamp = noStamp): Buffer {
  assert(bootstrap.cluster.length === clusterBytes);
  const writer = new ByteWriter(1024);
  writeHead(writer, stamp);
  writer.bytes(bootstrap.cluster);
  for (const purpose of purposes) {
    const key = bootstrap[purpose];
    writer.u32(key.keyId);
    writeWrappedKeys(writer, key.wrappedKeys);
  }
  writer.u8(bootstrap.sealed ? 1 : 0);
  writeRegistrations(writer, bootstrap.registrations);
  if (bootstrap.sealed) writeInitialLevel(writer, bootstrap);
  return writer.finish();
}

export function decodeBootstrap(body: Buffer): Bootstrap {
  const reader = new ByteReader(body);
  readHead(reader);
  const cluster = Buffer.from(reader.bytes(clusterBytes));
  const key = (): BootstrapKey => ({
    keyId: readKeyId(reader),
    wrappedKeys: readWrappedKeys(reader),
  });
  const storage = key();
  const log = key();
  const index = key();
  const peer = key();
  const sealed = reader.u8();
  if (sealed > 1) throw new StrongroomError("FORMAT_RANGE", "invalid flag in a bootstrap entry");
  const registrations = readRegistrations(reader);
  const initial = sealed === 1 ? readInitialLevel(reader) : {};
  reader.finish();
  return { cluster, storage, log, index, peer, sealed: sealed === 1, registrations, ...initial };
}

/** Returns the bootstrap in a log entry, without verifying its MAC; null for any other entry. */
export function bootstrapIn(entry: Buffer): Bootstrap | null {
  const header = entryHeaderIn(entry);
  if (header?.keyId !== 0 || entry[entryHeaderBytes] !== opcode.bootstrap) return null;
  const trailer = splitTrailer(entry.subarray(entryHeaderBytes + 1));
  if (trailer === null) return null;
  try {
    return decodeBootstrap(trailer.body);
  } catch (error) {
    if (!isStrongroomError(error)) throw error;
    return null;
  }
}

/**
 * Returns the input of the trailer's HMAC: domain | cluster 16 | group u16 | session u64 | seq u64
 * | previous 32 | opcode u8 | mac key_id u32 | body. Everything before the body has a fixed length.
 */
export function controlMacInput(
  place: ControlPlace,
  kind: ControlOpcode,
  keyId: KeyId,
  body: Uint8Array,
): Buffer {
  assert(place.cluster.length === clusterBytes);
  const writer = new ByteWriter(domain.length + 71 + body.length).bytes(domain);
  writer.bytes(place.cluster).u16(place.group).u64(place.session).safe64(place.seq);
  writer.bytes(place.previous);
  return writer.u8(kind).u32(keyId).bytes(body).finish();
}

export interface Trailer {
  readonly body: Buffer;
  readonly keyId: KeyId;
  readonly tag: Buffer;
}

/**
 * Splits the data after the opcode. Returns null if it is too short or has key id 0: such an entry
 * cannot be authentic.
 */
export function splitTrailer(bodyAndTrailer: Buffer): Trailer | null {
  const at = bodyAndTrailer.length - trailerBytes;
  if (at < 0) return null;
  const keyId = bodyAndTrailer.readUInt32BE(at) as KeyId;
  if (keyId === 0) return null;
  return { body: bodyAndTrailer.subarray(0, at), keyId, tag: bodyAndTrailer.subarray(at + 4) };
}

/** Encodes the payload of an entry: `opcode | body`, and the trailer unless `mac` is null. */
export function encodeControlPayload(
  kind: ControlOpcode,
  body: Uint8Array,
  mac: { readonly keyId: KeyId; readonly tag: Uint8Array } | null,
): Buffer {
  const writer = new ByteWriter(1 + body.length + trailerBytes).u8(kind).bytes(body);
  if (mac !== null) {
    assert(mac.tag.length === 32);
    writer.u32(mac.keyId).bytes(mac.tag);
  }
  return writer.finish();
}
