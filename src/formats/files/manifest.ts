/**
 * A manifest: a small file that lists other files and is replaced atomically and durably. Hazard:
 * the list could be incomplete, edited, or a mix of two versions, so a manifest is either read as a
 * whole or rejected.
 *
 * Permanent format: change it only by adding a version.
 *
 *   magic 8 | version u8 | flags u8 (bit 0: has a MAC) | key_id u32 (0: no MAC) | length u32
 *   | (entry length u32 | entry)*, `length` bytes in all | mac 32 (zero: no MAC) | crc32 u32
 *
 * The MAC covers everything before it. The checksum covers everything before itself, including the
 * MAC. This distinguishes accidental corruption from forgery, and protects a manifest without a MAC
 * from accidents.
 * @module
 */
import { crc32 } from "node:zlib";
import { assert } from "../../base/assert.ts";
import { ByteReader, ByteWriter } from "../../base/bytes.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";
import type { FileKind } from "./header.ts";

const manifestMacBytes = 32;
const fixedBytes = 18;
const endBytes = manifestMacBytes + 4;
/** Manifests above this size are rejected before they are parsed. */
export const manifestBytesMax = 64 * 1024 * 1024;

/** Signs a manifest with the key of this id, never 0. */
export interface ManifestKey {
  readonly keyId: number;
  /** @returns 32 bytes. */
  sign(data: Uint8Array): Uint8Array;
}

interface Manifest {
  /**
   * Id of the key that signed it, or 0 if it has no MAC. The caller must check whether that is
   * allowed.
   */
  readonly keyId: number;
  readonly entries: readonly Buffer[];
}

/** @param key - Null to write no MAC. */
export function encodeManifest(
  kind: FileKind,
  entries: readonly Uint8Array[],
  key: ManifestKey | null,
): Buffer {
  assert(kind.magic.length === 8, "a magic number must have 8 characters");
  assert(key === null || key.keyId !== 0, "key id 0 is reserved");
  const length = entries.reduce((sum, entry) => sum + 4 + entry.length, 0);
  const writer = new ByteWriter(fixedBytes + length + endBytes);
  writer.bytes(Buffer.from(kind.magic, "latin1")).u8(kind.version);
  writer.u8(key === null ? 0 : 1).u32(key === null ? 0 : key.keyId);
  writer.u32(length);
  for (const entry of entries) writer.u32(entry.length).bytes(entry);
  const mac = key === null ? Buffer.alloc(manifestMacBytes) : key.sign(writer.view());
  assert(mac.length === manifestMacBytes, "a manifest's MAC must have 32 bytes");
  writer.bytes(mac);
  writer.u32(crc32(writer.view()));
  return writer.finish();
}

/**
 * @param keyFor - Returns the key for the id in the manifest, or throws its own error.
 * @param path - Only for error messages.
 * @throws FILE_MANIFEST_DAMAGED, FILE_MAC_MISMATCH, FORMAT_VERSION, or the errors of `keyFor`.
 */
export function decodeManifest(
  kind: FileKind,
  data: Buffer,
  keyFor: (keyId: number) => ManifestKey,
  path: string,
): Manifest {
  const { keyId, reader } = readHead(kind, data, path);
  const macAt = data.length - endBytes;
  const mac = data.subarray(macAt, macAt + manifestMacBytes);
  const expected =
    keyId === 0 ? Buffer.alloc(manifestMacBytes) : keyFor(keyId).sign(data.subarray(0, macAt));
  assert(expected.length === manifestMacBytes, "a manifest's MAC must have 32 bytes");
  if (!sameMac(mac, expected)) throw new StrongroomError("FILE_MAC_MISMATCH", path);
  return { keyId, entries: readEntries(reader, path) };
}

const corruptedAs = (path: string, what: string): StrongroomError =>
  new StrongroomError("FILE_MANIFEST_DAMAGED", `${path}: ${what}`);

/** Verifies the checksum and reads the fields before the entries. */
function readHead(
  kind: FileKind,
  data: Buffer,
  path: string,
): { readonly keyId: number; readonly reader: ByteReader } {
  if (data.length < fixedBytes + endBytes) throw corruptedAs(path, "it is too short");
  if (data.length > manifestBytesMax) throw corruptedAs(path, "it is too long");
  if (crc32(data.subarray(0, data.length - 4)) !== data.readUInt32BE(data.length - 4))
    throw corruptedAs(path, "its checksum does not match");
  if (data.toString("latin1", 0, 8) !== kind.magic) throw corruptedAs(path, "wrong file type");
  const reader = new ByteReader(data, 8, data.length - endBytes);
  const version = reader.u8();
  const flags = reader.u8();
  if (version !== kind.version || flags > 1)
    throw new StrongroomError("FORMAT_VERSION", `${path}: version ${version}, flags ${flags}`);
  const keyId = reader.u32();
  if ((flags === 1) !== (keyId !== 0)) throw corruptedAs(path, "its flags and key id do not match");
  return { keyId, reader };
}

function readEntries(reader: ByteReader, path: string): Buffer[] {
  if (reader.u32() !== reader.left) throw corruptedAs(path, "its length does not match");
  const entries: Buffer[] = [];
  while (reader.left > 0) entries.push(reader.bytes(reader.u32()));
  return entries;
}

export interface UnverifiedManifest {
  /** 0 if the manifest is not signed. */
  readonly keyId: number;
  readonly entries: readonly Buffer[];
}

/**
 * Returns the signing key's id and the entries without checking the MAC, in order to find that key.
 * The caller must compare the result with that of `decodeManifest` once it has the key.
 * @throws FILE_MANIFEST_DAMAGED, FORMAT_VERSION.
 */
export function readUnverified(kind: FileKind, data: Buffer, path: string): UnverifiedManifest {
  const { keyId, reader } = readHead(kind, data, path);
  return { keyId, entries: readEntries(reader, path) };
}

/** Compares in constant time. */
function sameMac(one: Uint8Array, other: Uint8Array): boolean {
  let difference = 0;
  for (let at = 0; at < manifestMacBytes; at++) difference |= one[at]! ^ other[at]!;
  return difference === 0;
}

/** @returns null if there is no such file. @throws The errors of `decodeManifest`. */
export function readManifest(
  disk: Pick<Disk, "status" | "readFile">,
  path: string,
  kind: FileKind,
  keyFor: (keyId: number) => ManifestKey,
): Manifest | null {
  const status = disk.status(path);
  if (status === null) return null;
  if (status.kind !== "file" || status.bytes > manifestBytesMax)
    throw new StrongroomError(
      "FILE_MANIFEST_DAMAGED",
      `${path} is too large or not a regular file`,
    );
  return decodeManifest(kind, disk.readFile(path), keyFor, path);
}
