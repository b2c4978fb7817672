/**
 * Prefetches records: one call reads them all, another decrypts them. Data at an offset of a
 * segment never changes, so a decrypted record stays valid until its segment is closed or the next
 * prefetch begins. Errors and records outside the page cache are left to the regular read.
 * @module
 */

import { getU32 } from "../../../../base/bytes.ts";
import { type Disk, type DiskFile, readRow } from "../../../../base/ports.ts";
import { kindPut, recordHeaderBytes, sealedPutOverhead } from "../../../../formats/codec/record.ts";
import { frameHeaderBytes, frameIsWhole } from "../../../../formats/files/framing.ts";
import { pieceEnd, pieceStart } from "../../../../formats/files/outer-layer.ts";
import { type RecordOpener, RecordsOpener } from "../../../../formats/sealed/record.ts";
import type { Primitives, XtsKey } from "../../../../platform/crypto/primitives.ts";

/** Maximum number of prefetched records. */
const aheadMax = 16;
const memoryBytes = 128 * 1024;
/** Records above this size are not prefetched, because reading their bytes dominates the cost. */
const recordBytesMax = 16 * 1024;

/** A segment opened for reading. `opener` is null if the segment is unencrypted. */
export interface OpenSegment {
  readonly number: number;
  readonly file: DiskFile;
  readonly opener: RecordOpener | null;
  /** Null unless the segment is opaque. */
  readonly outer: XtsKey | null;
  readonly seed: number;
  /** Number of reads running on other threads. The file stays open until they have finished. */
  fetches: number;
}

export class RecordPrefetch {
  /** The decrypted records; `at` is the offset of a record's header. */
  readonly memory = Buffer.allocUnsafeSlow(memoryBytes);
  readonly at = new Uint32Array(aheadMax);
  readonly bodyStart = new Uint32Array(aheadMax);
  readonly bodyEnd = new Uint32Array(aheadMax);
  readonly compressed = new Uint8Array(aheadMax);
  private readonly disk: Disk;
  private readonly opener: RecordsOpener;
  private readonly segments: OpenSegment[] = [];
  private readonly files: DiskFile[] = [];
  private readonly rows = new Uint32Array(aheadMax * readRow);
  private readonly offset = new Uint32Array(aheadMax);
  private readonly length = new Uint32Array(aheadMax);
  /** Index of the record in `opener`; -1 if it is not decrypted there. */
  private readonly order = new Int32Array(aheadMax);
  private readonly whole = new Uint8Array(aheadMax);
  /** Number of prefetched records. */
  count = 0;
  private used = 0;
  /** False until `run` is called. Until then, `find` returns -1. */
  private ready = false;
  /** Index of the last record found. */
  private met = 0;

  constructor(disk: Disk, primitives: Primitives) {
    this.disk = disk;
    this.opener = new RecordsOpener(primitives, aheadMax);
  }

  /** Starts a new prefetch and forgets the previous one. */
  begin(): void {
    this.count = this.used = this.met = 0;
    this.ready = false;
  }

  /** Adds the record of `length` bytes whose frame begins at `offset`. */
  add(segment: OpenSegment, offset: number, length: number): void {
    const n = this.count;
    const from = pieceStart(offset);
    const bytes = pieceEnd(offset + frameHeaderBytes + length) - from;
    if (n === aheadMax || bytes > recordBytesMax || this.used + bytes > memoryBytes) return;
    const row = n * readRow;
    this.segments[n] = segment;
    this.files[n] = segment.file;
    this.rows[row + 1] = this.used;
    this.rows[row + 2] = bytes;
    this.rows[row + 3] = from;
    this.offset[n] = offset;
    this.length[n] = length;
    this.used += bytes;
    this.count = n + 1;
  }

  /** Reads and decrypts all records. @returns The number of encrypted records. */
  run(): number {
    const { count, memory, rows } = this;
    this.disk.readMany(this.files, memory, rows, count);
    let sealed = 0;
    for (let n = 0; n < count; n++) {
      this.order[n] = -1;
      this.whole[n] = this.check(n) ? 1 : 0;
      if (this.order[n] !== -1) sealed++;
    }
    if (sealed > 0) this.opener.openAll(memory);
    for (let n = 0; n < count; n++)
      if (this.order[n] !== -1 && !this.opener.opened(this.order[n])) this.whole[n] = 0;
    this.ready = true;
    return sealed;
  }

  /**
   * Checks that frame `n` is a put of the expected length, and passes encrypted ones to the opener.
   */
  private check(n: number): boolean {
    const { memory, rows } = this;
    const row = n * readRow;
    const offset = this.offset[n];
    const frame = rows[row + 1] + offset - rows[row + 3];
    const length = this.length[n];
    const at = frame + frameHeaderBytes;
    this.at[n] = at;
    if (rows[row + 4] !== rows[row + 2]) return false;
    const { opener, outer, seed } = this.segments[n];
    outer?.decrypt(memory, rows[row + 1], rows[row + 2], rows[row + 3]);
    if (getU32(memory, frame) !== length) return false;
    if (memory[at] !== kindPut || length < recordHeaderBytes) return false;
    if (opener === null) {
      this.bodyStart[n] = at + recordHeaderBytes;
      this.bodyEnd[n] = at + length;
      this.compressed[n] = 0;
      return frameIsWhole(memory, frame, length, seed, offset);
    }
    if (length < sealedPutOverhead) return false;
    try {
      opener.check(memory, at, length);
    } catch {
      return false;
    }
    this.bodyStart[n] = opener.bodyStart;
    this.bodyEnd[n] = opener.bodyEnd;
    this.compressed[n] = opener.compressed ? 1 : 0;
    this.order[n] = this.opener.add(opener, memory, at, length, offset);
    return true;
  }

  /** Returns the index of a prefetched record, or -1. Records are usually requested in order. */
  find(segment: number, offset: number, length: number): number {
    if (!this.ready) return -1;
    const { count } = this;
    for (let step = 0, n = this.met; step < count; step++, n = n + 1 === count ? 0 : n + 1) {
      if (this.offset[n] !== offset || this.whole[n] === 0) continue;
      if (this.length[n] !== length || this.segments[n]?.number !== segment) continue;
      this.met = n;
      return n;
    }
    return -1;
  }

  /** Forgets all records and zeroes the memory. */
  clear(): void {
    this.begin();
    this.memory.fill(0);
    this.segments.length = 0;
    this.files.length = 0;
  }
}
