/**
 * A batch: entries that become durable together, with one write of one frame. Either all or none of
 * them survive a crash.
 * @module
 */
import { assert } from "../../../base/assert.ts";
import type { LogIndex } from "../../../base/brand.ts";
import { putSafe64 } from "../../../base/bytes.ts";
import { alignUp, frameHeaderBytes, writeFrameHeader } from "../../../formats/files/framing.ts";
import type { AppendDone } from "../log.ts";
import { batchHeaderBytes, entryHeaderBytes } from "./format.ts";

const noIndex = 0 as LogIndex;

export class Batch {
  readonly buffer: Buffer | null;
  /** Set if the batch failed or is refused. */
  error: Error | null = null;
  /** Index of its first entry, set when the write begins. */
  firstIndex = 0;
  /** Total size of its entries, without headers. */
  entryBytes = 0;
  private readonly dones: AppendDone[] = [];
  private length = frameHeaderBytes + batchHeaderBytes;

  /** @param buffer - Page-aligned; null for a batch that only carries an error. */
  constructor(buffer: Buffer | null) {
    this.buffer = buffer;
  }

  get count(): number {
    return this.dones.length;
  }

  /**
   * Returns true if another entry fits.
   * @param bytesMax - Limit for batches with several entries.
   */
  fits(bytes: number, bytesMax: number): boolean {
    if (this.buffer === null || this.entryBytes + bytes > bytesMax) return false;
    return this.length + entryHeaderBytes + bytes <= this.buffer.length;
  }

  /**
   * @param entry - Copied, unless `inPlace` is true, in which case it is already in the batch's
   *   buffer.
   */
  add(entry: Uint8Array, inPlace: boolean, done: AppendDone): void {
    const buffer = this.buffer;
    assert(buffer !== null, "cannot add an entry to a batch without a buffer");
    assert(!inPlace || this.count === 0, "only the first entry can be in place");
    buffer.writeUInt32BE(entry.length, this.length);
    if (!inPlace) buffer.set(entry, this.length + entryHeaderBytes);
    this.length += entryHeaderBytes + entry.length;
    this.entryBytes += entry.length;
    this.dones.push(done);
  }

  /** Creates a batch that only carries an error for `done`. */
  static failed(done: AppendDone, error: Error): Batch {
    const batch = new Batch(null);
    batch.error = error;
    batch.dones.push(done);
    return batch;
  }

  /** Size in the file, in whole blocks. */
  get fileBytes(): number {
    return alignUp(this.length);
  }

  /** @returns The blocks to write at `position`. Everything before `position` must be durable. */
  seal(seed: number, position: number, firstIndex: number): Buffer {
    const buffer = this.buffer;
    assert(buffer !== null && this.count > 0, "an empty batch must not be written");
    this.firstIndex = firstIndex;
    putSafe64(buffer, firstIndex, frameHeaderBytes);
    buffer.writeUInt32BE(this.count, frameHeaderBytes + 8);
    const bodyBytes = this.length - frameHeaderBytes;
    writeFrameHeader(buffer, 0, bodyBytes, seed, position, position);
    const end = this.fileBytes;
    buffer.fill(0, this.length, end);
    return buffer.subarray(0, end);
  }

  /** Runs all callbacks, in order. */
  complete(): void {
    const error = this.error;
    for (let n = 0; n < this.dones.length; n++)
      this.dones[n]!(error, error === null ? ((this.firstIndex + n) as LogIndex) : noIndex);
  }
}
