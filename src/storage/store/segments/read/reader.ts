/**
 * Reads single records: one pread into a reused buffer, decrypted in place with the segment's
 * subkey. Files and cipher contexts stay open; the least recently opened ones are closed first.
 *
 * Hazard: a read could return the wrong value. Therefore the frame must have the expected length,
 * the record must be a put of the requested key, and it must be authentic. In an unencrypted
 * segment its checksum must match.
 * @module
 */

import { detachBuffer, getSafe64, getU32, sameBytes } from "../../../../base/bytes.ts";
import { shareDescriptors } from "../../../../base/descriptors.ts";
import { isStrongroomError, StrongroomError } from "../../../../base/errors.ts";
import type { Disk } from "../../../../base/ports.ts";
import {
  commitTsAt,
  expireAtAt,
  keyspaceAt,
  kindPut,
  physicalAt,
  physicalBytes,
  recordHeaderBytes,
  roleAt,
  sequenceAt,
} from "../../../../formats/codec/record.ts";
import { fileSeed, frameHeaderBytes, frameIsWhole } from "../../../../formats/files/framing.ts";
import { pieceEnd, pieceStart } from "../../../../formats/files/outer-layer.ts";
import { decompressText } from "../../../../formats/sealed/compress.ts";
import { RecordOpener } from "../../../../formats/sealed/record.ts";
import type { Primitives } from "../../../../platform/crypto/primitives.ts";
import type { OpenedRecord, StorageKeys } from "../../store.ts";
import { outerCipherOf, segmentSubkey } from "../format/segment-keys.ts";
import type { Segment } from "../state/store-state.ts";
import { readFailureCodes } from "../worker/read-errors.ts";
import { type Place, RecordFetcher } from "./fetcher.ts";
import type { PageCacheWarmer } from "./page-cache-warmer.ts";
import { type OpenSegment, RecordPrefetch } from "./prefetch.ts";

const scratchBytes = 64 * 1024;
/** Buffers above this size are freed soon after the read. */
const keptBytesMax = 1024 * 1024;
/** Maximum size of a decompressed body, which fits a 512 MiB value with its name and header. */
const unpackedBytesMax = 1024 * 1024 * 1024;

/**
 * Maximum number of concurrent disk reads. It is twice the number of threads, so that none of them
 * runs out of work.
 */
const fetchesMax = 64;
/** A single error object is reused for all misses, because a stack trace costs more than a read. */
const cold = new StrongroomError("STORE_RECORD_COLD");

interface ReaderDeps {
  readonly disk: Disk;
  readonly primitives: Primitives;
  readonly keys: StorageKeys;
  readonly prefix: Uint8Array;
  /** False once a compaction has replaced the segment with this number. */
  readonly exists: (number: number) => boolean;
  /** Receives the number of each segment in which a read fails. */
  readonly suspects: Set<number>;
}

class Opened implements OpenedRecord {
  body: Buffer = Buffer.alloc(0);
  bodyStart = 0;
  bodyEnd = 0;
  expireAt = 0;
  sequence = 0;
  keyspace = 0;
  role = 0;
  header: Buffer = Buffer.alloc(0);
  bodyAt = 0;

  /** Decoded on demand, because creating a bigint is expensive. */
  get commitTs(): bigint {
    return this.header.readBigUInt64BE(this.bodyAt + commitTsAt);
  }
}

export class SegmentReader {
  /** Number of decrypted records, and of failed reads by error code. */
  readonly figures = {
    opened: 0,
    failures: new Map<string, number>(readFailureCodes.map((c) => [c, 0])),
  };
  readonly fetcher: RecordFetcher;
  private readonly probe = Buffer.allocUnsafeSlow(scratchBytes);
  private readonly open = new Map<number, OpenSegment>();
  private readonly openMax: number;
  private readonly opened = new Opened();
  private readonly ahead: RecordPrefetch;
  private scratch = Buffer.allocUnsafeSlow(scratchBytes);
  private readonly deps: ReaderDeps;
  private readonly warmer: PageCacheWarmer;
  private isClosed = false;

  constructor(deps: ReaderDeps, warmer: PageCacheWarmer) {
    this.deps = deps;
    this.warmer = warmer;
    this.openMax = shareDescriptors(deps.disk.descriptorsMax).segments;
    this.ahead = new RecordPrefetch(deps.disk, deps.primitives);
    // One open file always has no fetch in progress, so that it can be closed to make room for
    // another.
    const runningMax = Math.min(fetchesMax, this.openMax - 1);
    this.fetcher = new RecordFetcher(runningMax, (place, done) => this.startFetch(place, done));
  }

  private use(segment: Segment): OpenSegment {
    const { header, path } = segment;
    const known = this.open.get(header.number);
    if (known !== undefined) return known;
    const { disk, keys, primitives, prefix } = this.deps;
    if (this.open.size >= this.openMax)
      this.forget((this.open.values().find(({ fetches }) => fetches === 0) as OpenSegment).number);
    let opener: RecordOpener | null = null;
    if (header.keyId !== 0) {
      const subkey = segmentSubkey(keys, header);
      opener = new RecordOpener(primitives, subkey, prefix, header.keyId);
      subkey.fill(0);
    }
    const outer = outerCipherOf(this.deps, header);
    try {
      const file = disk.open(path, { mode: "read" });
      const { number } = header;
      const entry = { number, file, opener, outer, seed: fileSeed(number), fetches: 0 };
      this.open.set(number, entry);
      return entry;
    } catch (error) {
      opener?.dispose();
      outer?.dispose();
      throw error;
    }
  }

  /** Closes the segment's file and disposes its keys. */
  forget(number: number): void {
    const entry = this.open.get(number);
    if (entry === undefined) return;
    this.open.delete(number);
    this.ahead.begin();
    entry.opener?.dispose();
    entry.outer?.dispose();
    if (entry.fetches === 0) entry.file.close();
  }

  /** A segment that no longer exists counts as read, because its records are in another segment. */
  private startFetch({ segment, offset, bytes }: Place, done: (isWhole: boolean) => void): void {
    const { number } = segment.header;
    const isGone = (): boolean => this.isClosed || !this.deps.exists(number);
    const entry = isGone() ? null : this.usable(segment);
    if (entry === null) {
      void Promise.resolve(isGone()).then(done);
      return;
    }
    entry.fetches++;
    entry.file.loadAsync(offset, bytes, (isWhole) => {
      if (--entry.fetches === 0 && this.open.get(number) !== entry) entry.file.close();
      done(isWhole || isGone());
    });
  }

  /** Null if the file or the key is not available: the regular read reports the error. */
  private usable(segment: Segment): OpenSegment | null {
    try {
      return this.use(segment);
    } catch {
      return null;
    }
  }

  /**
   * Passes a record to the fetcher unless it is in the page cache. For a long record, only the end
   * is checked.
   */
  want(segment: Segment, offset: number, length: number): void {
    const from = pieceStart(offset);
    const bytes = pieceEnd(offset + frameHeaderBytes + length) - from;
    const end = this.probe.subarray(0, Math.min(bytes, this.probe.length));
    try {
      if (this.use(segment).file.readCached(end, from + bytes - end.length)) return;
    } catch {
      return;
    }
    this.warmer.onDiskRead(segment.header.number);
    this.fetcher.add({ segment, offset: from, bytes });
  }

  close(): void {
    this.isClosed = true;
    this.probe.fill(0);
    for (const number of [...this.open.keys()]) this.forget(number);
    this.ahead.clear();
    this.scratch.fill(0);
  }

  /** Frees large buffers. Called regularly, when the last record read is no longer in use. */
  trimBuffers(): void {
    if (this.scratch.length <= keptBytesMax && this.opened.body.length <= keptBytesMax) return;
    // Otherwise the body is part of the scratch buffer or of the prefetched records.
    if (this.opened.body.length > keptBytesMax) detachBuffer(this.opened.body);
    detachBuffer(this.scratch);
    this.opened.body = this.scratch = Buffer.allocUnsafeSlow(scratchBytes);
  }

  /** Starts a prefetch of at most `aheadMax` records and forgets the previous one. */
  beginAhead(): void {
    this.ahead.begin();
  }

  /** Adds a record to the prefetch. Never throws. */
  expect(segment: Segment, offset: number, length: number): void {
    this.warmer.onRead(segment.header.number, offset);
    const entry = this.usable(segment);
    if (entry !== null) this.ahead.add(entry, offset, length);
  }

  /** Reads and decrypts the records of the prefetch. */
  readAhead(): void {
    this.figures.opened += this.ahead.run();
  }

  /**
   * Reads the put at this location. The next read overwrites the returned object and its memory.
   * @throws STORE_RECORD_DAMAGED, STORE_READ_FAILED, CRYPTO_KEY_UNKNOWN, STORE_RECORD_COLD.
   */
  read(
    segment: Segment,
    offset: number,
    length: number,
    physical: Uint8Array,
    keyAt: number,
  ): OpenedRecord {
    try {
      return this.readRecord(segment, offset, length, physical, keyAt);
    } catch (cause) {
      if (cause === cold) throw cause;
      const path = `${segment.path} at offset ${offset}`;
      this.failed(cause);
      this.deps.suspects.add(segment.header.number);
      if (isStrongroomError(cause, "STORE_RECORD_DAMAGED", "CRYPTO_KEY_UNKNOWN")) throw cause;
      const ours = isStrongroomError(cause);
      const code = ours ? "STORE_RECORD_DAMAGED" : "STORE_READ_FAILED";
      throw new StrongroomError(code, path, { cause });
    }
  }

  private failed(cause: unknown): void {
    const { failures } = this.figures;
    const code = cause instanceof StrongroomError ? cause.code : "STORE_READ_FAILED";
    failures.set(code, (failures.get(code) ?? 0) + 1);
  }

  private readRecord(
    segment: Segment,
    offset: number,
    length: number,
    physical: Uint8Array,
    keyAt: number,
  ): OpenedRecord {
    const known = this.ahead.find(segment.header.number, offset, length);
    if (known >= 0) return this.prefetched(segment, offset, known, physical, keyAt);
    this.warmer.onRead(segment.header.number, offset);
    const entry = this.use(segment);
    const from = pieceStart(offset);
    const bytes = pieceEnd(offset + frameHeaderBytes + length) - from;
    const scratch = this.memory(bytes);
    const pieces = scratch.subarray(0, bytes);
    if (!entry.file.readCached(pieces, from)) {
      this.warmer.onDiskRead(segment.header.number);
      if (this.fetcher.isCollecting) {
        this.fetcher.add({ segment, offset: from, bytes });
        throw cold;
      }
      if (entry.file.read(pieces, from) !== bytes) throw corrupted(segment, offset);
    }
    entry.outer?.decrypt(scratch, 0, bytes, from);
    const frame = offset - from;
    if (scratch.readUInt32BE(frame) !== length) throw corrupted(segment, offset);
    const at = frame + frameHeaderBytes;
    if (scratch[at] !== kindPut || length < recordHeaderBytes) throw corrupted(segment, offset);
    if (!isOf(scratch, at, physical, keyAt)) throw corrupted(segment, offset);
    if (entry.opener === null) {
      if (!frameIsWhole(scratch, frame, length, entry.seed, offset))
        throw corrupted(segment, offset);
      return this.filled(scratch, at, at + recordHeaderBytes, at + length, false);
    }
    entry.opener.open(scratch, at, length, offset);
    this.figures.opened++;
    const { bodyStart, bodyEnd, compressed } = entry.opener;
    return this.filled(scratch, at, bodyStart, bodyEnd, compressed);
  }

  private prefetched(
    segment: Segment,
    offset: number,
    n: number,
    physical: Uint8Array,
    keyAt: number,
  ): OpenedRecord {
    const { memory, bodyStart, bodyEnd, compressed } = this.ahead;
    const at = this.ahead.at[n];
    if (!isOf(memory, at, physical, keyAt)) throw corrupted(segment, offset);
    const start = bodyStart[n];
    const end = bodyEnd[n];
    return this.filled(memory, at, start, end, compressed[n] === 1);
  }

  private memory(bytes: number): Buffer {
    if (bytes <= this.scratch.length && this.scratch.length <= keptBytesMax) return this.scratch;
    const wanted = Math.max(bytes, scratchBytes);
    if (bytes > this.scratch.length || wanted < this.scratch.length) {
      detachBuffer(this.scratch);
      this.scratch = Buffer.allocUnsafeSlow(wanted);
    }
    return this.scratch;
  }

  private filled(
    buffer: Buffer,
    at: number,
    start: number,
    end: number,
    compressed: boolean,
  ): OpenedRecord {
    const { opened } = this;
    opened.header = buffer;
    opened.bodyAt = at;
    opened.expireAt = getSafe64(buffer, at + expireAtAt);
    opened.sequence = getSafe64(buffer, at + sequenceAt);
    opened.keyspace = getU32(buffer, at + keyspaceAt);
    opened.role = buffer[at + roleAt];
    opened.body = compressed
      ? decompressText(buffer.subarray(start, end), unpackedBytesMax)
      : buffer;
    opened.bodyStart = compressed ? 0 : start;
    opened.bodyEnd = compressed ? opened.body.length : end;
    return opened;
  }
}

/** Returns true if the record at `at` has this physical key. */
function isOf(buffer: Buffer, at: number, physical: Uint8Array, keyAt: number): boolean {
  return sameBytes(buffer, at + physicalAt, physical, keyAt, physicalBytes);
}

function corrupted(segment: Segment, offset: number): StrongroomError {
  return new StrongroomError("STORE_RECORD_DAMAGED", `${segment.path} at offset ${offset}`);
}
