/**
 * Reads the frames of an append-only file in order and distinguishes a torn tail from corruption.
 *
 * A crash can leave the last, unacknowledged batch incomplete. The frames then end at the first
 * invalid one, and the rest is ignored. Corruption of durable data must never be mistaken for that.
 * After an invalid frame the scanner therefore searches every block boundary for a valid frame of
 * this file. If that frame proves that the data at the invalid one was durable (`synced_through`),
 * the scan throws. The scanner only reads.
 * @module
 */

import { assert } from "../../base/assert.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { DiskFile } from "../../base/ports.ts";
import type { XtsKey } from "../../platform/crypto/primitives.ts";
import {
  alignUp,
  blockBytes,
  frameHeaderBytes,
  frameIsWhole,
  frameSyncedThrough,
  plausibleFrame,
} from "./framing.ts";
import { pieceEnd, pieceStart, readPieces } from "./outer-layer.ts";

/** What a scan needs of a file. */
export type ScannedFile = Pick<DiskFile, "path" | "read" | "size" | "close">;

/** What a scan needs of a disk. */
export interface ScannedDisk {
  open(path: string, options: { readonly mode: "read" }): ScannedFile;
}

interface ScanOptions {
  /** `fileSeed` of the file's number. */
  readonly seed: number;
  /** The key of the file's outer layer, if it has one. */
  readonly outer?: XtsKey | null;
  /** File offset of the first batch, a multiple of the block size. Default: after the header. */
  readonly from?: number;
  /** File offset at which to stop. Default: the size of the file. */
  readonly end?: number;
  /** Bytes per read. The window grows for longer frames. */
  readonly windowBytes?: number;
}

/** The fields describe the frame found by the last `next()`. The next call overwrites them. */
export class FrameScanner {
  /** Contains the frame's body at [bodyAt, bodyAt + bodyLength). */
  buffer: Buffer;
  bodyAt = 0;
  bodyLength = 0;
  /** File offset of the frame. */
  position = 0;
  syncedThrough = 0;
  /** Block-aligned end of the frames read so far, where the next batch would start. */
  end: number;
  private readonly file: ScannedFile;
  private readonly seed: number;
  private readonly outer: XtsKey | null;
  private readonly fileEnd: number;
  private cursor: number;
  private windowFrom = 0;
  private windowLength = 0;
  private finished = false;

  constructor(file: ScannedFile, options: ScanOptions) {
    this.file = file;
    this.seed = options.seed;
    this.outer = options.outer ?? null;
    this.cursor = options.from ?? blockBytes;
    assert(this.cursor % blockBytes === 0, "a scan must start on a block boundary");
    this.end = this.cursor;
    this.fileEnd = options.end ?? file.size();
    this.buffer = Buffer.allocUnsafeSlow(options.windowBytes ?? 1024 * 1024);
  }

  /**
   * @returns False at the end of the frames.
   * @throws FILE_FRAME_DAMAGED with file and offset, if the invalid data was once durable.
   */
  next(): boolean {
    if (this.finished) return false;
    if (this.frameAt(this.cursor) || (this.skipPadding() && this.frameAt(this.cursor))) {
      this.cursor = this.position + frameHeaderBytes + this.bodyLength;
      this.end = alignUp(this.cursor);
      return true;
    }
    this.finished = true;
    this.bodyLength = 0;
    this.refuseCorruptionAt(this.cursor);
    return false;
  }

  /** Skips zeros up to the next block boundary, where the next batch starts. */
  private skipPadding(): boolean {
    if (this.cursor === this.end) return false;
    const length = Math.min(this.end, this.fileEnd) - this.cursor;
    if (!this.load(this.cursor, length)) return false;
    const from = this.cursor - this.windowFrom;
    for (let at = from; at < from + length; at++) if (this.buffer[at] !== 0) return false;
    this.cursor = this.end;
    return true;
  }

  private refuseCorruptionAt(bad: number): void {
    for (let at = alignUp(bad + 1); at < this.fileEnd; at += blockBytes)
      if (this.frameAt(at) && this.syncedThrough > bad)
        throw new StrongroomError(
          "FILE_FRAME_DAMAGED",
          `${this.file.path} at offset ${bad}; a later frame at offset ${at} is intact`,
        );
  }

  /** Sets the fields if there is a valid frame of this file at `position`. */
  private frameAt(position: number): boolean {
    if (!this.load(position, frameHeaderBytes)) return false;
    const length = plausibleFrame(this.buffer, position - this.windowFrom, position, this.fileEnd);
    if (length === 0 || !this.load(position, frameHeaderBytes + length)) return false;
    const at = position - this.windowFrom;
    if (!frameIsWhole(this.buffer, at, length, this.seed, position)) return false;
    this.position = position;
    this.bodyAt = at + frameHeaderBytes;
    this.bodyLength = length;
    this.syncedThrough = frameSyncedThrough(this.buffer, at);
    return true;
  }

  /** Loads [position, position + bytes) into the window. Returns false if the file is too short. */
  private load(position: number, bytes: number): boolean {
    if (position + bytes > this.fileEnd) return false;
    const within = position - this.windowFrom;
    if (within >= 0 && within + bytes <= this.windowLength) return true;
    const from = pieceStart(position);
    const needed = pieceEnd(position + bytes) - from;
    if (needed > this.buffer.length) this.buffer = Buffer.allocUnsafeSlow(alignUp(needed));
    this.windowFrom = from;
    const wanted = Math.min(this.buffer.length, this.fileEnd - from);
    this.windowLength = readPieces(this.file, this.outer, this.buffer.subarray(0, wanted), from);
    return from + this.windowLength >= position + bytes;
  }
}
