/**
 * Persists data that the previous process wrote and that this process found in the page cache.
 * Syncing again is not enough, because after a failed sync the kernel marks the pages as clean. The
 * page cache still shows the data, but a power failure loses it, although every later sync succeeds
 * (fsync(2), ERRORS). Only a new write reaches the disk. The same bytes are written to the same
 * offsets, so a crash in between changes nothing, and nothing is encrypted again.
 * @module
 */

import { detachBuffer } from "../../base/bytes.ts";
import type { DiskFile } from "../../base/ports.ts";
import type { XtsKey } from "../../platform/crypto/primitives.ts";
import { FrameScanner } from "./scanner.ts";

/** Bytes per read and write, because a run of the store may be large. */
const pieceBytes = 1024 * 1024;

/** A frame has disappeared since it was found. */
export class TailChanged extends Error {}

/**
 * Writes the frames of [from, end) again, durably. Both offsets must be block boundaries with
 * nothing but frames and padding in between.
 * @param file - Open for writing through the page cache, in which the frames were found.
 * @param seed - `fileSeed` of the file's number.
 * @param outer - The key of the file's outer layer, if it has one.
 * @throws Node's errors, or `TailChanged`, because the cache may drop pages that are not on disk,
 *   and the disk may corrupt those that are.
 */
export function rewriteTail(
  file: DiskFile,
  seed: number,
  from: number,
  end: number,
  outer: XtsKey | null = null,
): void {
  const piece = Buffer.allocUnsafeSlow(Math.min(pieceBytes, end - from));
  for (let at = from; at < end; at += piece.length) {
    const bytes = file.read(piece.subarray(0, end - at), at);
    // The padding after the last frame may be missing.
    if (bytes > 0) file.write(piece.subarray(0, bytes), at);
  }
  file.sync();
  detachBuffer(piece);
  const scanner = new FrameScanner(file, { seed, from, end, outer });
  while (scanner.next());
  detachBuffer(scanner.buffer);
  if (scanner.end !== end)
    throw new TailChanged(
      `${file.path}: frames were found up to offset ${end}, but now end at ${scanner.end}`,
    );
}
