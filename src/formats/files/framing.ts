/**
 * Frames of append-only files. A writer appends batches. A batch starts at a block boundary and
 * holds one or more consecutive frames, followed by zeros up to the next boundary.
 *
 * Permanent format: change it only by adding a version to the file's header.
 *
 *   offset  size  field
 *        0     4  length          u32, of the body, 1..2^30-1; 0 is padding, never a frame
 *        4     4  crc32           of everything from offset 8 to the end of the body, see below
 *        8     8  synced_through  u64, file offset below which all data was durable when this
 *                                 was written; at most the frame's own offset
 *       16     n  body
 *
 * Hazard: a reader could accept a stale frame in a recycled file, a frame that was moved to another
 * offset, or a torn frame. The CRC-32 (ISO 3309, as in zlib) therefore starts from a seed that
 * depends on the file's number, the frame's offset and its length. Equal bytes with different seeds
 * always have different CRCs, so a stale frame from a file's earlier number is always detected at
 * its old offset. The CRC only detects accidents. The encrypted contents are authenticated
 * separately.
 * @module
 */

import { assert, assertInteger } from "../../base/assert.ts";
import { putSafe64, readRounded64 } from "../../base/bytes.ts";
import { crc32Of } from "../../platform/crypto/checksum.ts";

/** Batches are aligned to this size in the file and, for direct I/O, in memory. */
export const blockBytes = 4096;
export const frameHeaderBytes = 16;
export const frameBodyBytesMax = 0x3fff_ffff;

/** Rounds up to a multiple of the block size. */
export function alignUp(bytes: number): number {
  return Math.ceil(bytes / blockBytes) * blockBytes;
}

const numberBytes = Buffer.alloc(8);

/**
 * Returns the CRC seed for frames of the file with this number, which is a positive safe integer.
 */
export function fileSeed(number: number): number {
  assertInteger(number, { min: 1, max: Number.MAX_SAFE_INTEGER });
  putSafe64(numberBytes, number, 0);
  return crc32Of(numberBytes, 0, 8, 0);
}

function frameCrc(buffer: Buffer, at: number, length: number, seed: number, position: number) {
  const start = (seed ^ position ^ Math.imul(length, 0x9e3779b1)) >>> 0;
  return crc32Of(buffer, at + 8, frameHeaderBytes - 8 + length, start);
}

/**
 * Writes the header of a frame whose body is already at `at + frameHeaderBytes`.
 * @param at - Offset of the frame in `buffer`.
 * @param bodyLength - Bytes of the body, 1..frameBodyBytesMax.
 * @param seed - `fileSeed` of the file's number.
 * @param position - Offset of the frame in the file.
 * @param syncedThrough - File offset below which all data is already durable.
 */
export function writeFrameHeader(
  buffer: Buffer,
  at: number,
  bodyLength: number,
  seed: number,
  position: number,
  syncedThrough: number,
): void {
  assert(bodyLength >= 1 && bodyLength <= frameBodyBytesMax, "frame length out of bounds");
  assert(syncedThrough <= position, "a frame claims that it is durable itself");
  buffer.writeUInt32BE(bodyLength, at);
  putSafe64(buffer, syncedThrough, at + 8);
  buffer.writeUInt32BE(frameCrc(buffer, at, bodyLength, seed, position), at + 4);
}

/** Returns the frame's `synced_through`. Valid only if `frameIsWhole`. */
export function frameSyncedThrough(buffer: Buffer, at: number): number {
  return readRounded64(buffer, at + 8);
}

/**
 * Returns the body length in a frame's header, or 0 if the header cannot belong to a valid frame.
 * The length must be within the limits and within the file, and the frame must not claim to be
 * durable itself. Only the 16 header bytes are read, so an absurd length causes no allocation.
 * @param fileEnd - Size of the file in bytes.
 */
export function plausibleFrame(
  buffer: Buffer,
  at: number,
  position: number,
  fileEnd: number,
): number {
  const length = buffer.readUInt32BE(at);
  if (length === 0 || length > frameBodyBytesMax) return 0;
  if (position + frameHeaderBytes + length > fileEnd) return 0;
  return frameSyncedThrough(buffer, at) <= position ? length : 0;
}

/**
 * Returns true if the frame is complete and intact.
 * @param bodyLength - From `plausibleFrame`.
 */
export function frameIsWhole(
  buffer: Buffer,
  at: number,
  bodyLength: number,
  seed: number,
  position: number,
): boolean {
  return buffer.readUInt32BE(at + 4) === frameCrc(buffer, at, bodyLength, seed, position);
}
