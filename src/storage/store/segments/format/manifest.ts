/**
 * The store's manifest. It lists the segments, the length and last commit MAC of each closed one,
 * and the last commit at the time of writing. A listed file that is missing, or a file that the
 * manifest does not explain, reveals lost, swapped or rolled-back files.
 *
 * Entries of the authenticated manifest (files/manifest.ts). The first one:
 *   cluster 16 | group u16 | generation u64 | next number u32 | clear below u32
 *   | commit number u64, applied u64, log digest 32, ts u64, MAC 32
 *   | pending count u32 | numbers u32* | retired count u32 | numbers u32*
 *   | (key_id u32 | wrapped keys)* to the end of the entry, for the keys of opaque segments
 * Then one entry per segment:
 *   number u32 | state u8 (0 open, 1 closed) | key_id u32 | length u64 | last MAC 32
 *   | header MAC 32
 *
 * `pending` numbers may have a file that nothing refers to yet (output of a compaction). `retired`
 * numbers may still have a file (input of a compaction). After a crash both are deleted.
 * @module
 */

import { ByteReader, ByteWriter, equalBytes } from "../../../../base/bytes.ts";
import { StrongroomError } from "../../../../base/errors.ts";
import type { Disk } from "../../../../base/ports.ts";
import { logDigestBytes } from "../../../../formats/codec/log-entry.ts";
import {
  readKeyId,
  readWrappedKeys,
  type WrappedKey,
  writeWrappedKeys,
} from "../../../../formats/codec/wrapped-keys.ts";
import {
  encodeManifest,
  type ManifestKey,
  readManifest as readManifestFile,
} from "../../../../formats/files/manifest.ts";
import type { SealedPlace } from "../../../../formats/sealed/place.ts";
import type { Primitives } from "../../../../platform/crypto/primitives.ts";
import type { Commit, StorageKeys } from "../../store.ts";
import { manifestKind, manifestPath } from "./file-names.ts";
import { macBytes } from "./header.ts";

export interface ManifestSegment {
  readonly number: number;
  readonly closed: boolean;
  /** 0 if unencrypted. */
  readonly keyId: number;
  /** Bytes of a closed segment; 0 for an open one. */
  readonly length: number;
  /** MAC of the last commit of a closed segment; chain MAC of the header for an open one. */
  readonly lastMac: Buffer;
  readonly headerMac: Buffer;
}

export interface ManifestState {
  readonly generation: number;
  /** All lower numbers have been used and are never reused. */
  readonly nextNumber: number;
  /**
   * 0 if unencrypted segments are allowed. Otherwise only segments with lower numbers may be
   * unencrypted, and no new ones are accepted.
   */
  readonly clearBelow: number;
  /**
   * The flusher's last commit when the manifest was written. Later commits are in the open segment.
   */
  readonly commit: Commit;
  readonly commitMac: Buffer;
  readonly pending: readonly number[];
  readonly retired: readonly number[];
  readonly segments: readonly ManifestSegment[];
  /**
   * The wrapped storage keys of the opaque segments, by key id. A lost keyring file is rebuilt from
   * the control records, which cannot be read without these keys.
   */
  readonly wrapped: ReadonlyMap<number, readonly WrappedKey[]>;
}

const segmentsMax = 1_000_000;

function writeNumbers(writer: ByteWriter, numbers: readonly number[]): void {
  writer.u32(numbers.length);
  for (const number of numbers) writer.u32(number);
}

function readNumbers(reader: ByteReader): number[] {
  const count = reader.u32();
  if (count > segmentsMax) throw new StrongroomError("FORMAT_RANGE", "manifest: too many numbers");
  return Array.from({ length: count }, () => reader.u32());
}

function encodeHead(place: SealedPlace, state: ManifestState): Buffer {
  const { commit } = state;
  const writer = new ByteWriter(256);
  writer.bytes(place.cluster).u16(place.group).safe64(state.generation);
  writer.u32(state.nextNumber).u32(state.clearBelow);
  writer.safe64(commit.number).safe64(commit.appliedIndex).bytes(commit.logDigest);
  writer.u64(commit.commitTs).bytes(state.commitMac);
  writeNumbers(writer, state.pending);
  writeNumbers(writer, state.retired);
  for (const [keyId, copies] of state.wrapped) writeWrappedKeys(writer.u32(keyId), copies);
  return writer.finish();
}

function encodeSegment(segment: ManifestSegment): Buffer {
  const writer = new ByteWriter(96);
  writer
    .u32(segment.number)
    .u8(segment.closed ? 1 : 0)
    .u32(segment.keyId);
  return writer.safe64(segment.length).bytes(segment.lastMac).bytes(segment.headerMac).finish();
}

function decodeSegment(entry: Buffer): ManifestSegment {
  const reader = new ByteReader(entry);
  const number = reader.u32();
  const state = reader.u8();
  if (state > 1) throw new StrongroomError("FORMAT_VERSION", `manifest: segment state ${state}`);
  const segment = {
    number,
    closed: state === 1,
    keyId: reader.u32(),
    length: reader.safe64(),
    lastMac: Buffer.from(reader.bytes(macBytes)),
    headerMac: Buffer.from(reader.bytes(macBytes)),
  };
  reader.finish();
  return segment;
}

/** Returns a signer for a key id. `sign` zeroes the key before it returns. */
function signerOf(primitives: Primitives, keys: StorageKeys, keyId: number): ManifestKey {
  return {
    keyId,
    sign(data) {
      const key = keys.macKey(keyId, "manifest");
      const mac = primitives.mac(key);
      key.fill(0);
      const out = Buffer.alloc(macBytes);
      mac.sign(data, 0, data.length, out, 0, macBytes);
      mac.dispose();
      return out;
    },
  };
}

/** @param keyId - 0 writes the manifest without a MAC. */
export function encodeManifestState(
  primitives: Primitives,
  keys: StorageKeys,
  keyId: number,
  place: SealedPlace,
  state: ManifestState,
): Buffer {
  const entries = [encodeHead(place, state), ...state.segments.map(encodeSegment)];
  const key = keyId === 0 ? null : signerOf(primitives, keys, keyId);
  return encodeManifest(manifestKind, entries, key);
}

/**
 * @returns The state and the id of the key that signed it, or null if there is no manifest.
 * @throws FILE_MANIFEST_DAMAGED, FILE_MAC_MISMATCH, STORE_FOREIGN, FORMAT_*.
 */
export function readState(
  primitives: Primitives,
  keys: StorageKeys,
  disk: Pick<Disk, "status" | "readFile">,
  directory: string,
  place: SealedPlace,
): { keyId: number; state: ManifestState } | null {
  const path = manifestPath(directory);
  const keyFor = (keyId: number) => signerOf(primitives, keys, keyId);
  const manifest = readManifestFile(disk, path, manifestKind, keyFor);
  if (manifest === null) return null;
  const [first] = manifest.entries;
  if (first === undefined) throw new StrongroomError("FORMAT_TRUNCATED", `${path}: no entries`);
  const reader = new ByteReader(first);
  const foreign = !equalBytes(reader.bytes(16), place.cluster);
  if (reader.u16() !== place.group || foreign)
    throw new StrongroomError("STORE_FOREIGN", `${path}: belongs to another cluster or group`);
  return { keyId: manifest.keyId, state: decodeManifestEntries(manifest.entries) };
}

/** Decodes the entries without checking cluster and group. @throws FORMAT_*. */
export function decodeManifestEntries(entries: readonly Buffer[]): ManifestState {
  const [first = Buffer.alloc(0), ...rest] = entries;
  const reader = new ByteReader(first);
  reader.bytes(16);
  reader.u16();
  const head = { generation: reader.safe64(), nextNumber: reader.u32(), clearBelow: reader.u32() };
  const commit = {
    number: reader.safe64(),
    appliedIndex: reader.safe64(),
    logDigest: Buffer.from(reader.bytes(logDigestBytes)),
    commitTs: reader.u64(),
  };
  const commitMac = Buffer.from(reader.bytes(macBytes));
  const lists = { pending: readNumbers(reader), retired: readNumbers(reader) };
  const wrapped = new Map<number, WrappedKey[]>();
  while (reader.left > 0) wrapped.set(readKeyId(reader), readWrappedKeys(reader));
  return { ...head, commit, commitMac, ...lists, wrapped, segments: rest.map(decodeSegment) };
}
