/**
 * Sizes of the files that a node creates. They depend on the volume: files of 64 MiB would fill a
 * small one, because a file can only be removed as a whole.
 * @module
 */
import type { Disk } from "../../base/ports.ts";
import type { NodeOptions } from "../api/api.ts";
import { fileBytesFor, reserveBytesFor } from "./disk-space.ts";

interface FileSizes {
  readonly segmentBytes: number;
  readonly logFileBytes: number;
  /** Size of the reserve. See flush/disk-space.ts. */
  readonly reserveBytes: number;
  /** Store size up to which the compactor ignores half-dead segments. */
  readonly idleBytes: number;
  /** Maximum size of a compaction's output. */
  readonly outputBytes: number;
}

const idleSegments = 12;
/** A segment filled by a compaction leaves space for the records that are added in the meantime. */
const outputShare = 7 / 8;
const outputBytesMax = 56 << 20;

/** The data directory must exist. */
export function fileSizesOf(
  disk: Disk,
  options: NodeOptions,
  segmentBytesMax = Infinity,
): FileSizes {
  const usual = fileBytesFor(disk.volumeBytes(options.dataDir));
  const { segmentBytes = Math.min(usual, segmentBytesMax), logFileBytes = usual } = options;
  return {
    segmentBytes,
    logFileBytes,
    reserveBytes: reserveBytesFor(segmentBytes, logFileBytes),
    idleBytes: segmentBytes * idleSegments,
    outputBytes: Math.min(segmentBytes * outputShare, outputBytesMax),
  };
}
