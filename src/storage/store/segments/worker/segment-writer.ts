/**
 * Writes one segment: seals the frames of a run in place, adds checksums, appends a commit and
 * makes the run durable with one sync. Each segment has exactly one writer, which counts its
 * nonces, and is never opened for writing again.
 *
 * A run may be written in parts while it is being filled. Because a run may be left incomplete,
 * only runs that end in a commit count. If the disk is full, the run is decrypted in memory so that
 * it can be written to another segment. This segment then accepts no more runs, because two records
 * would otherwise be sealed for the same location, and an attacker with access to the disk could
 * swap them.
 * @module
 */

import { assert } from "../../../../base/assert.ts";
import { detachBuffer, putSafe64 } from "../../../../base/bytes.ts";
import type { Disk, DiskFile } from "../../../../base/ports.ts";
import {
  type CommitFields,
  commitBytes,
  commitMacAt,
  controlSequenceAt,
  kindControl,
  kindPut,
  physicalAt,
  recordHeaderBytes,
  recordTextAt,
  sealedPutOverhead,
  sequenceAt,
  writeCommit,
} from "../../../../formats/codec/record.ts";
import { isDiskFull } from "../../../../formats/files/batch-file.ts";
import {
  alignUp,
  blockBytes,
  fileSeed,
  frameHeaderBytes,
  writeFrameHeader,
} from "../../../../formats/files/framing.ts";
import { RecordOpener, RecordSealer } from "../../../../formats/sealed/record.ts";
import type { Primitives } from "../../../../platform/crypto/primitives.ts";
import type { SegmentPlan } from "../format/header.ts";
import { encodeHint, type HintEntries } from "../format/hint.ts";
import { RunDigest } from "../format/run-digest.ts";
import { FileKeys } from "../format/segment-keys.ts";
import { compressFrame, markCompressed, markPlain } from "./run.ts";
import { RunProgress } from "./run-progress.ts";

/** Maximum bytes per write. Log writes, which clients wait for, queue behind each of them. */
const writeBytesMax = 512 * 1024;

/** The writers of a thread share this memory, because each write is synchronous. */
const outerBuffers = new WeakMap<Disk, Buffer>();

function outerBufferOf(disk: Disk): Buffer {
  return outerBuffers.getOrInsertComputed(disk, () => disk.alignedBuffer(writeBytesMax));
}

/** Frames of a run in memory, from offset 0 to `end`. */
interface RunImage {
  readonly buffer: Buffer;
  end: number;
  /** Sequence number of the first record, or null if the records are already numbered. */
  readonly sequence: number | null;
  readonly compress: boolean;
}

interface WrittenRun {
  /** The location of each frame, as returned by `RunProgress.places`. */
  readonly places: Uint32Array;
  readonly mac: Buffer;
  /** New size of the segment in bytes. */
  readonly length: number;
}

export class SegmentWriter {
  readonly plan: SegmentPlan;
  /** Offset of the next run; always a block boundary. Everything before it is durable. */
  position = blockBytes;
  /** False if a failed run may have left data after `position`, now or after a crash. */
  private synced = true;
  private readonly disk: Disk;
  private readonly file: DiskFile;
  private readonly keys: FileKeys;
  private readonly sealer: RecordSealer | null = null;
  private readonly opener: RecordOpener | null = null;
  private readonly digest: RunDigest;
  /** Entries for its hint. */
  readonly hint: HintEntries;
  private readonly seed: number;
  private lastMac: Buffer;
  private clearBuffer: Buffer | null = null;
  /** The partially written run, or null. */
  private progress: RunProgress | null = null;

  /**
   * Creates the file with its header, durably.
   * @param hint - Must be empty. The writer owns it until `dispose`.
   * @throws Node's errors.
   */
  constructor(disk: Disk, primitives: Primitives, plan: SegmentPlan, hint: HintEntries) {
    this.disk = disk;
    this.hint = hint;
    const none = new Uint8Array(0);
    this.plan = { ...plan, subkey: none, macKey: none, outerKey: none };
    this.seed = fileSeed(plan.number);
    this.lastMac = Buffer.from(plan.chainMac);
    this.keys = new FileKeys(primitives, plan);
    this.digest = new RunDigest(this.keys.mac);
    if (plan.keyId !== 0) {
      this.sealer = new RecordSealer(primitives, plan.subkey, plan.prefix, plan, plan.sealsMax);
      this.opener = new RecordOpener(primitives, plan.subkey, plan.prefix, plan.keyId);
    }
    plan.subkey.fill(0);
    this.file = this.orDispose(() => disk.open(plan.path, { mode: "create", direct: true }));
    try {
      const block = disk.alignedBuffer(blockBytes);
      block.set(plan.header);
      this.file.write(block, 0);
      this.file.sync();
      disk.syncDirectory(plan.directory);
    } catch (error) {
      this.dispose();
      this.removeQuietly();
      throw error;
    }
  }

  private orDispose<T>(work: () => T): T {
    try {
      return work();
    } catch (error) {
      this.dispose();
      throw error;
    }
  }

  private removeQuietly(): void {
    try {
      this.disk.unlink(this.plan.path);
    } catch {} // The file holds only a header, and it is deleted at the next startup.
  }

  /**
   * Seals the frames added so far and writes the complete blocks, while more records are added.
   * Nothing is committed before `write`.
   * @throws The errors of `write`. The run's earlier parts are then discarded, too.
   */
  advance(image: RunImage): void {
    this.attempt(image, (progress) => this.take(progress, image.end));
  }

  /**
   * Seals and writes the rest of a run, and its commit. If the disk is full, the image is plaintext
   * again and ends at its new `end`.
   * @throws Node's errors. If `isDiskFull` is true for the error, another writer may take the run.
   */
  write(image: RunImage, commit: CommitFields): WrittenRun {
    return this.attempt(image, (progress) => {
      this.take(progress, image.end);
      const written = this.finish(progress, commit);
      if (this.sealer !== null) image.end = progress.at;
      this.progress = null;
      return written;
    });
  }

  private attempt<T>(image: RunImage, work: (progress: RunProgress) => T): T {
    this.progress ??= this.begin(image);
    const { progress } = this;
    try {
      return work(progress);
    } catch (error) {
      this.forget(progress);
      if (!isDiskFull(error)) throw error;
      this.cutQuietly();
      if (this.sealer === null) throw error;
      this.unseal(progress);
      image.end = progress.at;
      throw error;
    }
  }

  private begin(image: RunImage): RunProgress {
    assert(this.synced, "a run would be sealed for the locations of a failed one");
    const source = image.buffer;
    this.digest.begin(this.lastMac);
    if (this.sealer === null && (this.clearBuffer?.length ?? 0) < source.length)
      this.clearBuffer = this.disk.alignedBuffer(alignUp(source.length));
    const { sequence, compress } = image;
    const buffer = this.sealer === null ? (this.clearBuffer as Buffer) : source;
    return new RunProgress(source, buffer, sequence, compress, this.hint.mark());
  }

  /** Discards the part of a run written so far, if any. */
  drop(): void {
    if (this.progress === null) return;
    this.forget(this.progress);
    this.cutQuietly();
  }

  private forget(progress: RunProgress): void {
    this.progress = null;
    this.hint.reset(progress.mark);
  }

  private cutQuietly(): void {
    this.synced = false;
    try {
      this.file.truncate(this.position);
    } catch {} // Data without a commit is ignored, and `close` truncates again.
  }

  /** Processes the frames up to `end` and writes the complete blocks. */
  private take(progress: RunProgress, end: number): void {
    const first = progress.at;
    if (this.sealer === null) this.takeClear(progress, end);
    else this.seal(progress, end, this.sealer);
    this.enter(progress, first);
    const full = progress.at - (progress.at % blockBytes);
    if (full > progress.written) this.writeTo(progress, full);
  }

  /** Compresses, numbers and seals frames, and closes the gaps that compression leaves. */
  private seal(progress: RunProgress, end: number, sealer: RecordSealer): void {
    const { buffer } = progress;
    let to = progress.at;
    for (let from = progress.taken; from < end;) {
      const length = buffer.readUInt32BE(from);
      const next = from + frameHeaderBytes + length;
      if (to !== from) buffer.copyWithin(to, from, next);
      const kept = progress.compress ? compressFrame(buffer, to, length) : length;
      if (progress.sequence !== null)
        setSequence(buffer, to + frameHeaderBytes, progress.sequence++);
      if (buffer[to + frameHeaderBytes] === kindPut) {
        const compressed = buffer.readUInt32BE(to + 4) === markCompressed;
        const textLength = kept - sealedPutOverhead;
        sealer.add(buffer, to + frameHeaderBytes, textLength, compressed, this.position + to);
      }
      to += frameHeaderBytes + kept;
      from = next;
    }
    progress.taken = end;
    progress.at = to;
    sealer.sealAll(buffer);
  }

  /** Decrypts all frames, so that the next attempt seals them with new nonces. */
  private unseal({ buffer, at: end }: RunProgress): void {
    for (let at = 0; at < end;) {
      const length = buffer.readUInt32BE(at);
      let mark = markPlain;
      if (buffer[at + frameHeaderBytes] === kindPut) {
        this.opener?.open(buffer, at + frameHeaderBytes, length, this.position + at);
        if (this.opener?.compressed === true) mark = markCompressed;
      }
      buffer.writeUInt32BE(mark, at + 4);
      at += frameHeaderBytes + length;
    }
  }

  /** Copies frames for an unencrypted segment into a separate buffer, without envelopes. */
  private takeClear(progress: RunProgress, end: number): void {
    const { source, buffer } = progress;
    let to = progress.at;
    for (let from = progress.taken; from < end;) {
      const length = source.readUInt32BE(from);
      const bodyAt = from + frameHeaderBytes;
      if (progress.sequence !== null) setSequence(source, bodyAt, progress.sequence++);
      const put = source[bodyAt] === kindPut;
      const kept = put ? length - sealedPutOverhead + recordHeaderBytes : length;
      const head = put ? recordHeaderBytes : length;
      buffer.writeUInt32BE(kept, to);
      source.copy(buffer, to + frameHeaderBytes, bodyAt, bodyAt + head);
      const textAt = bodyAt + recordTextAt;
      if (put) source.copy(buffer, to + frameHeaderBytes + head, textAt, textAt + kept - head);
      to += frameHeaderBytes + kept;
      from = bodyAt + length;
    }
    progress.taken = end;
    progress.at = to;
  }

  /**
   * Adds the checksums of the frames from `first` on, and adds them to the digest, the hint and the
   * locations.
   */
  private enter(progress: RunProgress, first: number): void {
    for (let at = first; at < progress.at;) at = this.enterOne(progress, at);
  }

  /** @returns The end of the frame at `at`. */
  private enterOne(progress: RunProgress, at: number): number {
    const { buffer } = progress;
    const length = buffer.readUInt32BE(at);
    const offset = this.position + at;
    const bodyAt = at + frameHeaderBytes;
    writeFrameHeader(buffer, at, length, this.seed, offset, this.position);
    this.digest.add(buffer, at, length, this.sealer !== null);
    this.hint.add(buffer, bodyAt, length, offset);
    const keyed = buffer[bodyAt] !== kindControl;
    progress.place(offset, length, keyed ? buffer.readUInt32BE(bodyAt + physicalAt) : 0);
    return bodyAt + length;
  }

  /** Appends the commit, writes the rest and syncs. */
  private finish(progress: RunProgress, commit: CommitFields): WrittenRun {
    const { buffer } = progress;
    const mac = this.commit(buffer, progress.at, commit);
    const used = progress.at + frameHeaderBytes + commitBytes;
    const whole = alignUp(used);
    buffer.fill(0, used, whole);
    this.writeTo(progress, whole);
    this.file.sync();
    this.synced = true;
    this.position += whole;
    this.lastMac = mac;
    return { places: progress.places(), mac, length: this.position };
  }

  /** Writes the blocks of the run up to `end`. */
  private writeTo(progress: RunProgress, end: number): void {
    const { buffer } = progress;
    for (let at = progress.written; at < end; at = progress.written) {
      const next = Math.min(at + writeBytesMax, end);
      this.synced = false;
      this.writeBlocks(buffer.subarray(at, next), this.position + at);
      progress.written = next;
    }
  }

  /** Leaves the blocks unchanged, because the run is still needed for the index or for a retry. */
  private writeBlocks(blocks: Buffer, position: number): void {
    const { outer } = this.keys;
    const stored = outer === null ? blocks : outerBufferOf(this.disk).subarray(0, blocks.length);
    outer?.encrypt(blocks, stored, position);
    this.file.write(stored, position);
  }

  private commit(buffer: Buffer, at: number, commit: CommitFields): Buffer {
    const bodyAt = at + frameHeaderBytes;
    writeCommit(buffer, bodyAt, commit, this.digest.frames);
    this.digest.finish(buffer, bodyAt, buffer, bodyAt + commitMacAt);
    const position = this.position + at;
    writeFrameHeader(buffer, at, commitBytes, this.seed, position, this.position);
    return Buffer.from(buffer.subarray(bodyAt + commitMacAt, bodyAt + commitBytes));
  }

  /**
   * Durably truncates leftovers of failed runs, because the manifest will record the file's length.
   */
  private cut(): void {
    if (this.synced && this.file.size() === this.position) return;
    // Truncate even if the size is right: a failed sync may have lost an earlier truncation.
    this.file.truncate(this.position);
    this.file.sync();
    this.synced = true;
  }

  /**
   * Writes the hint durably and closes the file. Nothing more is written to the segment.
   * @throws Node's errors. If truncating failed, the segment is still open.
   */
  close(): void {
    this.cut();
    const { keyId, number, hintPath } = this.plan;
    const identity = { keyId, number, length: this.position, lastMac: this.lastMac };
    try {
      const encoded = encodeHint(identity, this.hint, this.keys);
      this.disk.replaceFile(hintPath, encoded);
      detachBuffer(encoded);
    } catch (error) {
      // Without a hint, the segment is read at the next startup.
      if (!isDiskFull(error)) throw error;
    } finally {
      this.dispose();
    }
  }

  /** Closes the file and disposes the keys. */
  dispose(): void {
    this.file?.close();
    this.digest.dispose();
    this.keys.dispose();
    this.sealer?.dispose();
    this.opener?.dispose();
  }
}

function setSequence(buffer: Buffer, bodyAt: number, sequence: number): void {
  const at = buffer[bodyAt] === kindControl ? controlSequenceAt : sequenceAt;
  putSafe64(buffer, sequence, bodyAt + at);
}
