/**
 * Buffers received bytes while the client is not reading its replies. A client may send its whole
 * pipeline before it reads anything, so if the server stopped reading, both would wait forever.
 * @module
 */
import { detachBuffer } from "../../../base/bytes.ts";

/**
 * The maximum input that a blocked connection buffers. Below this limit its socket continues to
 * read, because a paused socket cannot detect that the client has disconnected.
 */
export const blockedBytesMax = 64 * 1024;

/** A client whose input is full is disconnected after it has read nothing for this long. */
export const stalledMsMax = 20_000;

/** Blocks avoid allocating a buffer for each small read. They double up to this size. */
const blockBytesMax = 64 * 1024;

export class WaitingInput {
  /** Number of buffered bytes. */
  bytes = 0;
  /** True if the client has closed its side, so that no more bytes will arrive. */
  hasEnded = false;
  private blocks: Buffer[] = [];
  /** Number of used bytes in the last block. */
  private end = 0;

  /** Copies `chunk[start, end)`. */
  add(chunk: Buffer, start: number, end: number): void {
    this.bytes += end - start;
    for (let at = start; at < end;) {
      if (this.blocks.length === 0 || this.end === this.blocks.at(-1)?.length) {
        this.blocks.push(Buffer.allocUnsafeSlow(Math.min(2 * this.bytes, blockBytesMax)));
        this.end = 0;
      }
      const copied = chunk.copy(this.blocks.at(-1) as Buffer, this.end, at, end);
      this.end += copied;
      at += copied;
    }
  }

  /** Removes and returns the oldest block, or null if there is none. */
  take(): Buffer | null {
    const block = this.blocks.shift();
    if (block === undefined) return null;
    const part = this.blocks.length === 0 ? block.subarray(0, this.end) : block;
    this.bytes -= part.length;
    return part;
  }

  clear(): void {
    for (const block of this.blocks) detachBuffer(block);
    this.blocks = [];
    this.bytes = 0;
  }
}
