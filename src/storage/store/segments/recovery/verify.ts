/**
 * Verifies a segment: every frame, the commit chain against the manifest, and every record by
 * decrypting it. It runs in steps, so that it does not block clients.
 * @module
 */
import { storagePrefix } from "../../../../formats/sealed/place.ts";
import { RecordOpener, recordPlaceBytes } from "../../../../formats/sealed/record.ts";
import type { SegmentHeader } from "../format/header.ts";
import { segmentMacKey, segmentSubkey } from "../format/segment-keys.ts";
import {
  type ScanResult,
  type ScanTarget,
  scanInSteps,
  scanTarget,
} from "../worker/segment-scan.ts";
import type { StoreFiles } from "./segment-files.ts";

type VerifyDeps = Omit<StoreFiles, "directory">;

export interface VerifyVisitor {
  /** A put was decrypted. In an unencrypted segment: its checksum matches. */
  record(): void;
  /** A put could not be decrypted. */
  failed(offset: number, error: unknown): void;
}

/** Decrypts copies of the puts, because commit MACs are computed over the encrypted bytes. */
class CopyOpener {
  private readonly opener: RecordOpener | null;
  private copy = Buffer.alloc(64 * 1024);

  constructor({ keys, primitives, place }: VerifyDeps, header: SegmentHeader) {
    if (header.keyId === 0) {
      this.opener = null;
      return;
    }
    const subkey = segmentSubkey(keys, header);
    this.opener = new RecordOpener(primitives, subkey, storagePrefix(place), header.keyId);
    subkey.fill(0);
  }

  open(buffer: Buffer, at: number, length: number, offset: number): void {
    if (this.opener === null) return;
    const end = recordPlaceBytes + length;
    if (this.copy.length < end) this.copy = Buffer.allocUnsafeSlow(end);
    buffer.copy(this.copy, recordPlaceBytes, at, at + length);
    try {
      this.opener.open(this.copy, recordPlaceBytes, length, offset);
    } finally {
      this.copy.fill(0, 0, end);
    }
  }

  dispose(): void {
    this.opener?.dispose();
  }
}

/**
 * Yields the number of bytes read since the last step.
 * @throws STORE_DAMAGED, FILE_FRAME_DAMAGED, CRYPTO_KEY_UNKNOWN, FORMAT_*, or Node's errors, if the
 *   segment as a whole cannot be verified.
 */
export function* verifySegment(
  deps: VerifyDeps,
  header: SegmentHeader,
  path: string,
  closed: ScanTarget["closed"],
  visitor: VerifyVisitor,
): Generator<number, ScanResult> {
  const raw = segmentMacKey(deps.primitives, deps.keys, header);
  const mac = deps.primitives.mac(raw);
  raw.fill(0);
  const opener = new CopyOpener(deps, header);
  const put = (buffer: Buffer, at: number, bytes: number, offset: number): void => {
    try {
      opener.open(buffer, at, bytes, offset);
      visitor.record();
    } catch (error) {
      visitor.failed(offset, error);
    }
  };
  try {
    return yield* scanInSteps(deps.disk, scanTarget(header, path, closed), mac, { put });
  } finally {
    opener.dispose();
    mac.dispose();
  }
}
