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
import type { Disk } from "../../../../base/ports.ts";
import { physicalAt } from "../../../../formats/codec/record.ts";
import { isSystemError } from "../../../../platform/disk/path-errors.ts";
import { hintPath } from "../format/file-names.ts";
import { hintEntryBytes, hintHeadBytes } from "../format/hint.ts";
import type { ManifestSegment } from "../format/manifest.ts";

/** Gives a standard error of about half a percent. */
const sampledRecords = 32_768;
/** Opening a file counts as much work as this many records. */
const fileUnits = 128;

/** Yields after each file. @returns 0 for a small store, whose index may as well grow. */
export function* estimateKeys(
  { disk, directory }: { readonly disk: Disk; readonly directory: string },
  segments: readonly Pick<ManifestSegment, "number" | "length">[],
): Generator<number, number> {
  const hints = segments.map(({ number, length }) => {
    const path = hintPath(directory, number);
    const status = disk.status(path);
    const bytes = status?.kind === "file" ? Math.min(status.bytes, length) : 0;
    return { path, records: bytes / hintEntryBytes };
  });
  const share = sampledRecords / hints.reduce((sum, { records }) => sum + records, 0);
  if (share >= 1) return 0;
  const sample = new Set<number>();
  for (const { path, records } of hints.filter((hint) => hint.records > 0)) {
    const expected = records * share;
    const count = Math.ceil(expected + 4 * Math.sqrt(expected));
    const entries = firstEntries(disk, path, count);
    for (let at = 0; at + hintEntryBytes <= entries.length; at += hintEntryBytes)
      if (entries.readUInt32BE(at + physicalAt) < share * 2 ** 32)
        sample.add(entries.readUIntBE(at + physicalAt + 4, 6));
    yield count + fileUnits;
  }
  return sample.size / share;
}

/** Empty if the file cannot be read. Recovery then rebuilds the hint from its segment. */
function firstEntries(disk: Disk, path: string, count: number): Buffer {
  const entries = Buffer.alloc(count * hintEntryBytes);
  try {
    const file = disk.open(path, { mode: "read" });
    try {
      return entries.subarray(0, file.read(entries, hintHeadBytes));
    } finally {
      file.close();
    }
  } catch (error) {
    if (!isSystemError(error)) throw error;
    return entries.subarray(0, 0);
  }
}
