/**
 * Estimates the number of distinct keys in a store, so that its index is allocated once and at the
 * right size. The number of records would be too high, because it includes old versions. Physical
 * keys are uniformly distributed and hints are sorted by them, so the beginnings of all hints are a
 * sample that contains every version of the sampled keys.
 *
 * Hazard: the hints have not been verified yet. The result only sizes the index, and the segment
 * lengths in the authenticated manifest bound it.
 * @module
 */
import { isStrongroomError } from "../../../../base/errors.ts";
import { physicalAt } from "../../../../formats/codec/record.ts";
import { isSystemError } from "../../../../platform/disk/path-errors.ts";
import { hintPath, segmentPath } from "../format/file-names.ts";
import { decryptHint, hintEntryBytes, hintHeadBytes, hintLabelBytes } from "../format/hint.ts";
import type { ManifestSegment } from "../format/manifest.ts";
import { FileKeys } from "../format/segment-keys.ts";
import { readSegmentHeader, type StoreFiles } from "./segment-files.ts";

/** Gives a standard error of about half a percent. */
const sampledRecords = 32_768;
/** Opening a file counts as much work as this many records. */
const fileUnits = 128;

/** Yields after each file. @returns 0 for a small store, whose index may as well grow. */
export function* estimateKeys(
  files: StoreFiles,
  segments: readonly Pick<ManifestSegment, "number" | "length">[],
): Generator<number, number> {
  const hints = segments.map(({ number, length }) => {
    const status = files.disk.status(hintPath(files.directory, number));
    const bytes = status?.kind === "file" ? Math.min(status.bytes, length) : 0;
    return { number, records: bytes / hintEntryBytes };
  });
  const share = sampledRecords / hints.reduce((sum, { records }) => sum + records, 0);
  if (share >= 1) return 0;
  const sample = new Set<number>();
  for (const { number, records } of hints.filter((hint) => hint.records > 0)) {
    const expected = records * share;
    const count = Math.ceil(expected + 4 * Math.sqrt(expected));
    const entries = firstEntries(files, number, count);
    for (let at = 0; at + hintEntryBytes <= entries.length; at += hintEntryBytes)
      if (entries.readUInt32BE(at + physicalAt) < share * 2 ** 32)
        sample.add(entries.readUIntBE(at + physicalAt + 4, 6));
    yield count + fileUnits;
  }
  return sample.size / share;
}

/** Empty if a file cannot be read. Recovery then rebuilds the hint, or reports the error. */
function firstEntries(files: StoreFiles, number: number, count: number): Buffer {
  const { disk, directory } = files;
  const data = Buffer.alloc(hintLabelBytes + hintHeadBytes + count * hintEntryBytes);
  try {
    const { header } = readSegmentHeader(files, number, segmentPath(directory, number));
    const file = disk.open(hintPath(directory, number), { mode: "read" });
    try {
      const start = data.subarray(0, file.read(data, 0));
      const hint = FileKeys.of(files, header).once(({ outer }) => decryptHint(start, outer));
      return hint.subarray(hintHeadBytes);
    } finally {
      file.close();
    }
  } catch (error) {
    if (!isSystemError(error) && !isStrongroomError(error)) throw error;
    return data.subarray(0, 0);
  }
}
