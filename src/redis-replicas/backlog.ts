/**
 * The most recent bytes of the replication stream. All replicas read from this one copy, and a
 * replica that reconnects continues from it. It is plaintext, so it exists only in memory.
 * @module
 */
import { assert } from "../base/assert.ts";

const blockBytes = 64 * 1024;

export class Backlog {
  /** The offset of the first byte that is still available. */
  start = 0;
  /** The number of bytes that were ever appended. */
  end = 0;
  /** By number. Block n holds the bytes from offset `n * blockBytes`. */
  private readonly blocks = new Map<number, Buffer>();

  append(bytes: Buffer): void {
    for (let at = 0; at < bytes.length;) {
      const number = Math.floor(this.end / blockBytes);
      const block = this.blocks.get(number) ?? Buffer.allocUnsafeSlow(blockBytes);
      this.blocks.set(number, block);
      const copied = bytes.copy(block, this.end % blockBytes, at);
      at += copied;
      this.end += copied;
    }
  }

  /** Returns a view of the next bytes, which is empty only at the end. */
  read(offset: number): Buffer {
    assert(offset >= this.start && offset <= this.end, "an offset outside the backlog");
    if (offset === this.end) return Buffer.alloc(0);
    const block = this.blocks.get(Math.floor(offset / blockBytes)) as Buffer;
    const at = offset % blockBytes;
    return block.subarray(at, Math.min(blockBytes, at + this.end - offset));
  }

  /** Frees the blocks that end at or before `offset`. */
  discardBefore(offset: number): void {
    while (this.start + blockBytes <= Math.min(offset, this.end)) {
      this.blocks.delete(this.start / blockBytes);
      this.start += blockBytes;
    }
  }
}
