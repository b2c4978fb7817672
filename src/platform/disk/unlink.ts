/**
 * Removes large files without delaying durable writes. A filesystem that reports free blocks to its
 * disk (ext4 with `discard`) does so when it commits the removal. Later writes wait for that: 10 to
 * 20 ms for 64 MiB, 2 ms for 8 MiB.
 * @module
 */
import { constants } from "node:fs";
import { open, unlink } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";

const pieceBytes = 8 << 20;
/** Delay between two truncations, so that the filesystem commits each one separately. */
const pauseMs = 10;

/**
 * Truncates a file in stages, then removes it. The first part is kept until the end, because after
 * a crash the file or an older name of it may reappear, and its header must still identify it. A
 * file with other hard links is not truncated.
 */
export async function unlinkInPieces(path: string): Promise<void> {
  const file = await open(path, constants.O_RDWR | constants.O_NOFOLLOW);
  try {
    const { size, nlink } = await file.stat();
    for (let left = size - pieceBytes; nlink === 1 && left >= pieceBytes; left -= pieceBytes) {
      await file.truncate(left);
      await sleep(pauseMs);
    }
  } finally {
    await file.close();
  }
  await unlink(path);
}
