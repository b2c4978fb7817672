/**
 * Limits of the segment log.
 * @module
 */

export interface SegmentLogLimits {
  /** Target size of a file. Only a single larger batch may exceed it. */
  readonly fileBytes: number;
  /** Queued entries are written together, up to this size. A larger entry is written alone. */
  readonly batchBytesMax: number;
  /** Larger entries are refused with LOG_ENTRY_SIZE. */
  readonly entryBytesMax: number;
  /**
   * Limit for entries that are not yet durable. Above it, appends fail with LOG_BUSY. One entry is
   * always accepted.
   */
  readonly pendingBytesMax: number;
  /** Number of truncated files kept for reuse: about as many as one flush of the store frees. */
  readonly freeFilesMax: number;
  /** If false, use buffered writes and fdatasync even if direct I/O is available. */
  readonly direct: boolean;
}

const mebibyte = 1024 * 1024;

export const segmentLogDefaults: SegmentLogLimits = {
  fileBytes: 64 * mebibyte,
  batchBytesMax: mebibyte,
  entryBytesMax: 64 * mebibyte,
  pendingBytesMax: 64 * mebibyte,
  freeFilesMax: 6,
  direct: true,
};
