/**
 * A run while it is being filled. Frames have their final layout in page-aligned shared memory, so
 * that the segment writer can seal, checksum and write them in place. The writer adds sequences,
 * nonces, checksums and the commit.
 *
 * Until a put is sealed, the CRC field of its frame holds a mark: 0 plain, 1 plain but
 * compressible, 2 compressed.
 * @module
 */
import { assert } from "../../../../base/assert.ts";
import { putU32 } from "../../../../base/bytes.ts";
import { StrongroomError } from "../../../../base/errors.ts";
import type { Disk } from "../../../../base/ports.ts";
import {
  controlBytes,
  kindPut,
  kindTombstone,
  recordHeaderBytes,
  recordTextAt,
  sealedPutOverhead,
  writeControl,
  writeRecordHeader,
} from "../../../../formats/codec/record.ts";
import { alignUp, blockBytes, frameHeaderBytes } from "../../../../formats/files/framing.ts";
import { compressText } from "../../../../formats/sealed/compress.ts";
import type { RunBuilder } from "../../store.ts";

export const markPlain = 0;
const markCompressible = 1;
export const markCompressed = 2;

/** Space after the records for the commit frame and the padding to a block. */
export const runTailBytes = 2 * blockBytes;
/** Maximum size of a run, because offsets in a segment have 32 bits. */
const runBytesMax = 0x7fff_0000;

/** Allocates the memory of runs. */
export type RunMemory = Pick<Disk, "alignedBuffer" | "releasePages">;

/**
 * Compresses the body of the frame at `at` if it is marked as compressible, and updates the mark.
 * @returns The new length of the body.
 */
export function compressFrame(buffer: Buffer, at: number, length: number): number {
  if (buffer.readUInt32BE(at + 4) !== markCompressible) return length;
  if (buffer[at + frameHeaderBytes] !== kindPut) return length;
  const textAt = at + frameHeaderBytes + recordTextAt;
  const packed = compressText(buffer.subarray(textAt, textAt + length - sealedPutOverhead));
  if (packed === null) return length;
  buffer.set(packed, textAt);
  const kept = sealedPutOverhead + packed.length;
  buffer.writeUInt32BE(kept, at);
  buffer.writeUInt32BE(markCompressed, at + 4);
  return kept;
}

export class SegmentRun implements RunBuilder {
  buffer: Buffer;
  bytes = 0;
  records = 0;
  /** Number of puts: records that will be sealed. */
  puts = 0;
  /** True while the run is being flushed. */
  busy = false;
  /** Expected size in bytes, from `reserve`. */
  expected = 0;
  /**
   * True once the run is being written while it is still being filled. Its memory must not move
   * after that.
   */
  streamed = false;
  /** Bytes of the memory that earlier runs have written to. */
  touched = 0;
  /** Size of this run before it was shortened. */
  private reached = 0;
  private readonly memory: RunMemory;

  constructor(memory: RunMemory, bytes: number) {
    this.memory = memory;
    this.buffer = memory.alignedBuffer(alignUp(bytes));
  }

  /** Releases touched memory beyond `bytes`. Returns false if that is not possible. */
  keep(bytes: number): boolean {
    const { touched } = this;
    if (touched <= bytes) return true;
    const kept = alignUp(bytes);
    if (!this.memory.releasePages(this.buffer.subarray(kept, alignUp(touched)))) return false;
    this.touched = kept;
    return true;
  }

  /** Reduces the size, because compression has shortened the run. */
  shorten(bytes: number): void {
    this.reached = this.used;
    this.bytes = bytes;
  }

  /** Bytes of memory that this run has written to. */
  get used(): number {
    return Math.max(this.reached, this.bytes);
  }

  /** Releases the memory. The run must not be used afterwards. */
  giveUp(): void {
    this.memory.releasePages(this.buffer);
  }

  reset(): void {
    this.touched = Math.max(this.touched, this.used);
    this.bytes = this.reached = 0;
    this.records = 0;
    this.puts = 0;
    this.busy = false;
    this.streamed = false;
    this.expected = 0;
  }

  reserve(bytes: number): void {
    this.expected = this.bytes + bytes;
    const needed = this.expected + runTailBytes;
    if (needed > this.buffer.length) this.grow(needed);
  }

  get room(): number {
    return this.buffer.length - runTailBytes;
  }

  written(end: number, frames: number): void {
    assert(!this.busy && end >= this.bytes && end <= this.room, "frames lie outside their run");
    this.bytes = end;
    this.records += frames;
    this.puts += frames;
  }

  /** Starts a frame and returns the offset of its body. */
  private frame(bodyLength: number, mark: number): number {
    assert(!this.busy, "a run that is being flushed must not change");
    const at = this.bytes;
    const end = at + frameHeaderBytes + bodyLength;
    if (end + runTailBytes > this.buffer.length) this.grow(end + runTailBytes);
    putU32(this.buffer, bodyLength, at);
    putU32(this.buffer, mark, at + 4);
    this.bytes = end;
    this.records++;
    return at + frameHeaderBytes;
  }

  private grow(needed: number): void {
    assert(!this.streamed, "a run must not move while it is being written");
    if (needed > runBytesMax) throw new StrongroomError("STORE_RECORD_SIZE", "a run exceeds 2 GiB");
    const larger = this.memory.alignedBuffer(alignUp(Math.max(needed, this.buffer.length * 2)));
    this.buffer.copy(larger, 0, 0, this.bytes);
    this.memory.releasePages(this.buffer);
    this.buffer = larger;
  }

  put(
    physical: Uint8Array,
    physicalAt: number,
    role: number,
    keyspace: number,
    expireAt: number,
    commitTs: bigint,
    bodyLength: number,
    compressible = false,
  ): number {
    const mark = compressible ? markCompressible : markPlain;
    const at = this.frame(sealedPutOverhead + bodyLength, mark);
    this.puts++;
    const buffer = this.buffer;
    writeRecordHeader(
      buffer,
      at,
      kindPut,
      physical,
      physicalAt,
      role,
      keyspace,
      expireAt,
      commitTs,
    );
    return at + recordTextAt;
  }

  tombstone(
    physical: Uint8Array,
    physicalAt: number,
    role: number,
    keyspace: number,
    commitTs: bigint,
  ): void {
    const at = this.frame(recordHeaderBytes, markPlain);
    const buffer = this.buffer;
    writeRecordHeader(buffer, at, kindTombstone, physical, physicalAt, role, keyspace, 0, commitTs);
  }

  control(table: number, deleted: boolean, key: Uint8Array, value: Uint8Array): void {
    const at = this.frame(controlBytes(key, value), markPlain);
    writeControl(this.buffer, at, { table, deleted, key, value });
  }
}
