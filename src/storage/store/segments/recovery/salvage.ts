/**
 * Reads a store's control records without the keyring file. A node that has lost that file needs
 * them, because they contain the wrapped keys. The keys of opaque segments come from the manifest.
 * The result is not trustworthy: checksums only detect accidental corruption. The caller must open
 * the store with the unwrapped keys, which verifies every MAC, and compare. Changes nothing on
 * disk. Format: docs/formats/keyring-file.md.
 * @module
 */

import { ByteReader } from "../../../../base/bytes.ts";
import { StrongroomError } from "../../../../base/errors.ts";
import type { Disk } from "../../../../base/ports.ts";
import {
  type ControlRecord,
  checkRecord,
  kindCommit,
  kindControl,
  readControl,
} from "../../../../formats/codec/record.ts";
import {
  manifestBytesMax,
  readUnverified,
  type UnverifiedManifest,
} from "../../../../formats/files/manifest.ts";
import { manifestKind, manifestPath, segmentPath } from "../format/file-names.ts";
import { decodeManifestEntries, type ManifestState } from "../format/manifest.ts";
import { openingError, reading } from "../worker/read-errors.ts";
import { type FrameSource, unverifiedFrames } from "./segment-files.ts";

interface Salvaged {
  /** The cluster id in the manifest, 16 bytes. */
  readonly cluster: Buffer;
  /** The newest version of each row, without deleted rows. */
  readonly controls: readonly ControlRecord[];
}

function manifestOf(disk: Disk, directory: string): UnverifiedManifest | null {
  const path = manifestPath(directory);
  const status = disk.status(path);
  if (status === null) return null;
  if (status.kind !== "file" || status.bytes > manifestBytesMax)
    throw new StrongroomError(
      "FILE_MANIFEST_DAMAGED",
      `${path} is too large or not a regular file`,
    );
  const bytes = reading(path, () => disk.readFile(path), openingError);
  return readUnverified(manifestKind, bytes, path);
}

/**
 * Returns the cluster id in the store's manifest, or null if there is no manifest yet.
 * @throws FILE_MANIFEST_DAMAGED, FORMAT_*.
 */
export function clusterOfStore(disk: Disk, directory: string): Buffer | null {
  const first = manifestOf(disk, directory)?.entries[0];
  return first === undefined ? null : Buffer.from(new ByteReader(first).bytes(16));
}

/**
 * Returns the ids of the keys that are needed to open the store.
 * @throws FILE_MANIFEST_DAMAGED, FORMAT_*.
 */
export function keysOfStore(disk: Disk, directory: string): number[] {
  const manifest = manifestOf(disk, directory);
  if (manifest === null) return [];
  const users = [manifest, ...decodeManifestEntries(manifest.entries).segments];
  return [...new Set(users.map(({ keyId }) => keyId))].filter((keyId) => keyId !== 0);
}

/**
 * Returns the wrapped keys that `salvageControls` needs.
 * @throws FILE_MANIFEST_DAMAGED, FORMAT_*.
 */
export function wrappedKeysOfStore(disk: Disk, directory: string): ManifestState["wrapped"] {
  const manifest = manifestOf(disk, directory);
  return manifest === null ? new Map() : decodeManifestEntries(manifest.entries).wrapped;
}

/**
 * @returns null if nothing was ever written to the store.
 * @throws STORE_FILE_MISSING, STORE_FOREIGN, CRYPTO_KEY_UNKNOWN, FILE_*, FORMAT_*.
 */
export function salvageControls(store: Omit<FrameSource, "place">, group: number): Salvaged | null {
  const manifest = manifestOf(store.disk, store.directory);
  const first = manifest?.entries[0];
  if (manifest === null || first === undefined) return null;
  const cluster = Buffer.from(new ByteReader(first).bytes(16));
  const state = decodeManifestEntries(manifest.entries);
  const newest = new Map<string, ControlRecord>();
  for (const segment of state.segments)
    for (const record of controlsOf({ ...store, place: { cluster, group } }, segment)) {
      const name = `${record.table}:${record.key.toString("latin1")}`;
      const known = newest.get(name);
      if (known === undefined || known.sequence < record.sequence) newest.set(name, record);
    }
  return { cluster, controls: [...newest.values()].filter(({ deleted }) => !deleted) };
}

/** Reads the control records of committed runs. Like recovery, it ignores uncommitted runs. */
function controlsOf(
  source: FrameSource,
  { number, keyId, closed, length }: ManifestState["segments"][number],
): ControlRecord[] {
  const path = segmentPath(source.directory, number);
  if (source.disk.status(path) === null) throw new StrongroomError("STORE_FILE_MISSING", path);
  const committed: ControlRecord[] = [];
  let run: ControlRecord[] = [];
  for (const frame of unverifiedFrames(source, number, closed ? length : undefined)) {
    const { buffer, bodyAt, bodyLength } = frame;
    const kind = checkRecord(buffer, bodyAt, bodyLength, keyId !== 0);
    if (kind === kindControl) {
      const body = Buffer.from(buffer.subarray(bodyAt, bodyAt + bodyLength));
      run.push(readControl(body, 0, bodyLength));
    } else if (kind === kindCommit) {
      for (const record of run) committed.push(record);
      run = [];
    }
  }
  return committed;
}
