/**
 * Reads the header and hint file of a segment listed in the manifest, and verifies their MACs.
 * Recovery and verification share this code, so they accept the same files.
 * @module
 */

import type { Disk } from "../../../../base/ports.ts";
import { readHeaderBlock } from "../../../../formats/files/header.ts";
import type { ScannedDisk } from "../../../../formats/files/scanner.ts";
import type { SealedPlace } from "../../../../formats/sealed/place.ts";
import type { Primitives } from "../../../../platform/crypto/primitives.ts";
import { isSystemError } from "../../../../platform/disk/path-errors.ts";
import type { Commit, StorageKeys } from "../../store.ts";
import { hintPath } from "../format/file-names.ts";
import {
  checkHeaderMac,
  decodeSegmentHeader,
  type ReadHeader,
  type SegmentHeader,
} from "../format/header.ts";
import { type DecodedHint, decodeHint } from "../format/hint.ts";
import { segmentMacKey, withSegmentMac } from "../format/segment-keys.ts";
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
  const { disk, directory, primitives, keys } = source;
  const { header, length, lastMac } = segment;
  const { keyId, number } = header;
  const path = hintPath(directory, number);
  if (disk.status(path)?.kind !== "file") return null;
  const data = readIfWhole(disk, path);
  if (data === null) return null;
  const file = disk.open(segment.path, { mode: "read" });
  try {
    return withSegmentMac(primitives, keys, header, (mac) =>
      decodeHint({ keyId, number, length, lastMac }, data, mac, file),
    );
  } finally {
    file.close();
  }
}

/** Reads a whole segment, and yields the bytes of each step. @throws as `scanInSteps`. */
export function* readSegment(
  { disk, primitives, keys }: StoreFiles,
  { header, path }: Pick<ClosedSegment, "header" | "path">,
  closed: ScanTarget["closed"],
  commit: (commit: Commit, mac: Buffer) => void = () => {},
): Generator<number, ScanResult> {
  const key = segmentMacKey(primitives, keys, header);
  const mac = primitives.mac(key);
  key.fill(0);
  try {
    return yield* scanInSteps(disk, scanTarget(header, path, closed), mac, { commit });
  } finally {
    mac.dispose();
  }
}
