/**
 * Reads the header and hint file of a segment listed in the manifest, and verifies their MACs.
 * Recovery and verification share this code, so they accept the same files.
 * @module
 */

import { detachBuffer } from "../../../../base/bytes.ts";
import type { Disk } from "../../../../base/ports.ts";
import { fileSeed } from "../../../../formats/files/framing.ts";
import { readHeaderBlock } from "../../../../formats/files/header.ts";
import { FrameScanner, type ScannedDisk } from "../../../../formats/files/scanner.ts";
import type { SealedPlace } from "../../../../formats/sealed/place.ts";
import type { Primitives, XtsKey } from "../../../../platform/crypto/primitives.ts";
import { isSystemError } from "../../../../platform/disk/path-errors.ts";
import type { Commit, StorageKeys } from "../../store.ts";
import { hintPath, segmentPath } from "../format/file-names.ts";
import {
  checkHeaderMac,
  decodeSegmentHeader,
  type ReadHeader,
  type SegmentHeader,
} from "../format/header.ts";
import { type DecodedHint, decodeHint } from "../format/hint.ts";
import { FileKeys, type KeySource, outerCipherOf, withSegmentMac } from "../format/segment-keys.ts";
import {
  type ScanResult,
  type ScanTarget,
  scanInSteps,
  scanTarget,
} from "../worker/segment-scan.ts";

export interface StoreFiles {
  readonly disk: Disk;
  readonly directory: string;
  readonly place: SealedPlace;
  readonly primitives: Primitives;
  readonly keys: StorageKeys;
}

/** What it takes to read and authenticate one segment. */
export interface SegmentSource extends Omit<StoreFiles, "disk" | "directory"> {
  readonly disk: ScannedDisk;
}

/** @throws CRYPTO_KEY_UNKNOWN, and the errors of `decodeSegmentHeader` and `checkHeaderMac`. */
export function readSegmentHeader(source: SegmentSource, number: number, path: string): ReadHeader {
  const { disk, place, primitives, keys } = source;
  const read = decodeSegmentHeader(place, number, readHeaderBlock(disk, path), path);
  withSegmentMac(primitives, keys, read.header, (mac) => checkHeaderMac(place, read, mac, path));
  return read;
}

/** What it takes to read the frames of a segment without authenticating them. */
export type FrameSource = KeySource & Pick<StoreFiles, "disk" | "directory" | "place">;

/**
 * Yields the scanner at each frame of a segment. Only checksums are verified, so a key is needed
 * only if the segment is opaque.
 * @throws CRYPTO_KEY_UNKNOWN, FILE_FRAME_DAMAGED, and the errors of `decodeSegmentHeader`.
 */
export function* unverifiedFrames(
  source: FrameSource,
  number: number,
  length = Number.POSITIVE_INFINITY,
): Generator<FrameScanner> {
  const { disk, directory, place } = source;
  const path = segmentPath(directory, number);
  const { header } = decodeSegmentHeader(place, number, readHeaderBlock(disk, path), path);
  const file = disk.open(path, { mode: "read" });
  let outer: XtsKey | null = null;
  try {
    outer = outerCipherOf(source, header);
    // The search for later frames would take hours if a forged manifest claimed a huge length.
    const end = Math.min(length, file.size());
    const scanner = new FrameScanner(file, { seed: fileSeed(number), end, outer });
    while (scanner.next()) yield scanner;
    detachBuffer(scanner.buffer);
  } finally {
    outer?.dispose();
    file.close();
  }
}

/** A closed segment as listed in the manifest. */
export interface ClosedSegment {
  readonly header: SegmentHeader;
  readonly path: string;
  readonly length: number;
  readonly lastMac: Buffer;
}

/** Returns null if the disk cannot read the whole file. */
function readIfWhole(disk: Disk, path: string): Buffer | null {
  try {
    return disk.readFile(path);
  } catch (error) {
    if (!isSystemError(error)) throw error;
    return null;
  }
}

/** @returns null unless this segment has a complete and authentic hint file. */
export function readHint(source: StoreFiles, segment: ClosedSegment): DecodedHint | null {
  const { disk, directory } = source;
  const { header, length, lastMac } = segment;
  const { keyId, number } = header;
  const path = hintPath(directory, number);
  if (disk.status(path)?.kind !== "file") return null;
  const data = readIfWhole(disk, path);
  if (data === null) return null;
  const file = disk.open(segment.path, { mode: "read" });
  try {
    return FileKeys.of(source, header).once((keys) =>
      decodeHint({ keyId, number, length, lastMac }, data, keys, file),
    );
  } finally {
    file.close();
  }
}

/** Reads a whole segment, and yields the bytes of each step. @throws as `scanInSteps`. */
export function* readSegment(
  source: StoreFiles,
  { header, path }: Pick<ClosedSegment, "header" | "path">,
  closed: ScanTarget["closed"],
  commit: (commit: Commit, mac: Buffer) => void = () => {},
): Generator<number, ScanResult> {
  const keys = FileKeys.of(source, header);
  try {
    return yield* scanInSteps(source.disk, scanTarget(header, path, closed), keys, { commit });
  } finally {
    keys.dispose();
  }
}
