/**
 * Verifies a segment: every frame, the commit chain against the manifest, and every record by
 * decrypting it. It runs in steps, so that it does not block clients.
 * @module
 */
import { equalBytes } from "../../../../base/bytes.ts";
import { isStrongroomError, StrongroomError } from "../../../../base/errors.ts";
import { storagePrefix } from "../../../../formats/sealed/place.ts";
import { RecordOpener } from "../../../../formats/sealed/record.ts";
import type { SegmentHeader } from "../format/header.ts";
import type { ManifestSegment } from "../format/manifest.ts";
import { FileKeys, segmentSubkey } from "../format/segment-keys.ts";
import {
  type ScanResult,
  type ScanTarget,
  scanInSteps,
  scanTarget,
} from "../worker/segment-scan.ts";
import { readSegmentHeader, type SegmentSource } from "./segment-files.ts";

export interface VerifyVisitor {
  /** If true, the result lists no records, so the memory does not depend on their number. */
  readonly omitsEntries?: boolean;
  /** A put was decrypted. In an unencrypted segment: its checksum matches. */
  record(): void;
  /** A put could not be decrypted. */
  failed(offset: number, error: unknown): void;
}

/** Null for an unencrypted segment. */
function openerOf({ keys, primitives, place }: SegmentSource, header: SegmentHeader) {
  if (header.keyId === 0) return null;
  const subkey = segmentSubkey(keys, header);
  const opener = new RecordOpener(primitives, subkey, storagePrefix(place), header.keyId);
  subkey.fill(0);
  return opener;
}

/**
 * Yields the number of bytes read since the last step.
 * @throws STORE_DAMAGED, FILE_FRAME_DAMAGED, CRYPTO_KEY_UNKNOWN, FORMAT_*, or Node's errors, if the
 *   segment as a whole cannot be verified.
 */
export function* verifySegment(
  deps: SegmentSource,
  header: SegmentHeader,
  path: string,
  closed: ScanTarget["closed"],
  visitor: VerifyVisitor,
): Generator<number, ScanResult> {
  const keys = FileKeys.of(deps, header);
  const opener = openerOf(deps, header);
  const put = (buffer: Buffer, at: number, bytes: number, offset: number): void => {
    try {
      opener?.open(buffer, at, bytes, offset);
      visitor.record();
    } catch (error) {
      visitor.failed(offset, error);
    } finally {
      buffer.fill(0, at, at + bytes);
    }
  };
  try {
    const { omitsEntries } = visitor;
    const target = scanTarget(header, path, closed);
    return yield* scanInSteps(deps.disk, target, keys, { put, omitsEntries });
  } finally {
    opener?.dispose();
    keys.dispose();
  }
}

/** The fields of a manifest's entry that identify the contents of a segment. */
export type ListedSegment = Pick<ManifestSegment, "number" | "length" | "lastMac" | "headerMac">;

/**
 * Verifies the header and the first `length` bytes of a segment, up to the first corruption. Yields
 * the number of bytes read since the last step.
 * @throws the errors of `readSegmentHeader` and `verifySegment`; STORE_FOREIGN; CRYPTO_* with the
 *   offset of a record that cannot be decrypted although its checksum matches.
 */
export function* requireIntact(
  source: SegmentSource,
  path: string,
  listed: ListedSegment,
): Generator<number, void> {
  const { header, mac } = readSegmentHeader(source, listed.number, path);
  if (!equalBytes(mac, listed.headerMac))
    throw new StrongroomError("STORE_FOREIGN", `${path}: a different segment has this number`);
  const failed = (offset: number, cause: unknown): never => {
    if (!isStrongroomError(cause)) throw cause;
    throw new StrongroomError(cause.code, `${path} at offset ${offset}`, { cause });
  };
  yield* verifySegment(source, header, path, listed, { omitsEntries: true, record() {}, failed });
}
