/**
 * Page-aligned buffers in which batches are built and written. A limited number is reused.
 * `allocate` lends a buffer to a caller, who builds an entry there, so that it can be written
 * without a copy.
 * @module
 */
import { assert } from "../../../base/assert.ts";
import type { Disk } from "../../../base/ports.ts";
import { alignUp } from "../../../formats/files/framing.ts";
import { entryHeadroom } from "./format.ts";

/**
 * Maximum number of buffers kept for reuse. Buffers larger than the standard size are never kept.
 */
const keptMax = 6;
/**
 * Maximum number of borrowed buffers. Beyond it, the oldest is reclaimed and its entry is copied.
 */
const lentMax = 8;

export class BatchBufferPool {
  private readonly disk: Disk;
  private readonly standardBytes: number;
  private readonly kept: Buffer[] = [];
  private readonly lent: Buffer[] = [];

  /** @param standardBytes - Size of the entries in an ordinary batch. */
  constructor(disk: Disk, standardBytes: number) {
    this.disk = disk;
    this.standardBytes = alignUp(entryHeadroom + standardBytes);
  }

  /** Returns a page-aligned buffer of at least `bytes` bytes. */
  acquire(bytes: number): Buffer {
    if (bytes > this.standardBytes) return this.disk.alignedBuffer(alignUp(bytes));
    return this.kept.pop() ?? this.disk.alignedBuffer(this.standardBytes);
  }

  /** Takes back a buffer that is no longer used by any write. */
  release(buffer: Buffer): void {
    if (buffer.length === this.standardBytes && this.kept.length < keptMax) this.kept.push(buffer);
    else this.disk.releasePages(buffer);
  }

  lend(bytes: number): Buffer {
    const buffer = this.acquire(entryHeadroom + bytes);
    if (this.lent.length === lentMax) this.lent.shift();
    this.lent.push(buffer);
    return buffer.subarray(entryHeadroom, entryHeadroom + bytes);
  }

  /** Returns the lent buffer that holds `entry` and ends the loan, or returns null. */
  claim(entry: Uint8Array): Buffer | null {
    for (let at = 0; at < this.lent.length; at++) {
      const buffer = this.lent[at]!;
      if (entry.buffer !== buffer.buffer) continue;
      if (entry.byteOffset !== buffer.byteOffset + entryHeadroom) continue;
      assert(
        entryHeadroom + entry.byteLength <= buffer.length,
        "the entry extends beyond its buffer",
      );
      this.lent.splice(at, 1);
      return buffer;
    }
    return null;
  }
}
