/**
 * Progress of a run that is being written to a segment: the frames taken from its memory, their
 * locations in the segment, and the blocks already on disk.
 * @module
 */
import { detachBuffer } from "../../../../base/bytes.ts";

/** Integers per frame in `places`. */
export const placeRow = 3;

export class RunProgress {
  /** Memory in which the run is filled. */
  readonly source: Buffer;
  /**
   * Memory with the frames as written to the segment: the same as `source`, or a separate buffer if
   * the segment is unencrypted.
   */
  readonly buffer: Buffer;
  readonly compress: boolean;
  /** Number of hint entries before the run. */
  readonly mark: { readonly records: number; readonly controls: number };
  /** Sequence number of the next record, or null if the records are already numbered. */
  sequence: number | null;
  /** End of the frames taken from `source`. */
  taken = 0;
  /** End of the frames in `buffer`. */
  at = 0;
  /** Bytes written to disk; always whole blocks. */
  written = 0;
  /** The locations of the frames, up to `used`. */
  words = new Uint32Array(2048);
  used = 0;

  constructor(
    source: Buffer,
    buffer: Buffer,
    sequence: number | null,
    compress: boolean,
    mark: RunProgress["mark"],
  ) {
    this.source = source;
    this.buffer = buffer;
    this.sequence = sequence;
    this.compress = compress;
    this.mark = mark;
  }

  /**
   * Records that a frame with a body of `length` bytes is at `offset` of the segment.
   * @param head - First 32 bits of its physical key; 0 for a control record.
   */
  place(offset: number, length: number, head: number): void {
    if (this.used + placeRow > this.words.length) {
      const larger = new Uint32Array(this.words.length * 2);
      larger.set(this.words);
      detachBuffer(this.words);
      this.words = larger;
    }
    this.words[this.used++] = offset;
    this.words[this.used++] = length;
    this.words[this.used++] = head;
  }

  /**
   * Returns offset, body length and head of each frame, in order: `placeRow` integers per frame.
   */
  places(): Uint32Array {
    const places = this.words.slice(0, this.used);
    detachBuffer(this.words);
    return places;
  }
}
