/**
 * All disk writes of a running store, as jobs. Jobs are synchronous and use plain memory and files,
 * so that a worker thread can run them. They only receive keys of single segments, never a DEK.
 * @module
 */

import { assert } from "../../../../base/assert.ts";
import { detachBuffer } from "../../../../base/bytes.ts";
import { type ErrorCode, StrongroomError } from "../../../../base/errors.ts";
import type { Disk } from "../../../../base/ports.ts";
import type { CommitFields } from "../../../../formats/codec/record.ts";
import { isDiskFull } from "../../../../formats/files/batch-file.ts";
import { alignUp } from "../../../../formats/files/framing.ts";
import type { Primitives } from "../../../../platform/crypto/primitives.ts";
import { isSystemError } from "../../../../platform/disk/path-errors.ts";
import type { SegmentPlan } from "../format/header.ts";
import {
  type DecodedHint,
  decodeHint,
  HintEntries,
  type HintIdentity,
  toDecodedHint,
} from "../format/hint.ts";
import { FileKeys, type RawFileKeys } from "../format/segment-keys.ts";
import { reading } from "./read-errors.ts";
import { type CopyList, CopyReader, type CopySource } from "./record-copier.ts";
import { type ScanTarget, scanSegment } from "./segment-scan.ts";
import { SegmentWriter } from "./segment-writer.ts";

/** A job. It can be cloned between threads. The memory of runs is shared, not copied. */
export type Job =
  /** Creates a segment and its writer. */
  | { readonly type: "begin"; readonly plan: SegmentPlan }
  /** Seals and writes the frames of a run up to `end`, while more records are added. */
  | {
      readonly type: "part";
      readonly number: number;
      readonly memory: Uint8Array;
      readonly end: number;
      readonly sequence: number;
      readonly compress: boolean;
    }
  /** Discards the part of a run written so far. */
  | { readonly type: "drop"; readonly number: number }
  /** Like `part`, up to the end of the run, followed by its commit. */
  | {
      readonly type: "run";
      readonly number: number;
      readonly memory: Uint8Array;
      readonly end: number;
      readonly sequence: number;
      readonly compress: boolean;
      readonly commit: CommitFields;
    }
  /** Writes the hint and disposes the segment's writer. */
  | { readonly type: "close"; readonly number: number }
  /** Disposes the segment's writer. The file stays until it is removed. */
  | { readonly type: "abandon"; readonly number: number }
  /** Reads a range of a file into the kernel's page cache. */
  | {
      readonly type: "warm";
      readonly path: string;
      readonly from: number;
      readonly to: number;
    }
  /** Replaces a file atomically and durably. */
  | { readonly type: "replace"; readonly path: string; readonly data: Uint8Array }
  | { readonly type: "remove"; readonly directory: string; readonly paths: readonly string[] }
  /**
   * Reads a closed segment's hint file. The result is null if it is missing, corrupted or
   * unreadable.
   */
  | {
      readonly type: "hint";
      readonly path: string;
      /** Path of the segment. */
      readonly segment: string;
      readonly identity: HintIdentity;
      readonly macKey: Uint8Array;
      readonly outerKey: Uint8Array;
    }
  /** Verifies the frames and the commit chain of a closed segment. */
  | {
      readonly type: "inspect";
      readonly target: ScanTarget;
      readonly macKey: Uint8Array;
      readonly outerKey: Uint8Array;
    }
  /** Appends records of another segment as one run. */
  | {
      readonly type: "copy";
      readonly number: number;
      readonly source: CopySource;
      readonly list: CopyList;
      readonly commit: CommitFields;
    };

export type JobOutcome =
  | {
      readonly ok: true;
      /** The location of each frame, as returned by `RunProgress.places`. */
      readonly places: Uint32Array;
      /** MAC of the commit. */
      readonly mac: Uint8Array;
      /** Size of the segment in bytes. */
      readonly length: number;
      /** End of the frames in the run's memory. Compression makes the run shorter. */
      readonly end: number;
      /** Result of `inspect` and `hint`; null if there is no valid hint. */
      readonly hint: DecodedHint | null;
    }
  | {
      readonly ok: false;
      /** The disk is full. The job may be retried; a run must use its new `end`. */
      readonly full: boolean;
      readonly code: ErrorCode | null;
      readonly detail: string;
      readonly end: number;
    };

/** Runs jobs one at a time, in the order of the calls. */
export interface JobExecutor {
  run(job: Job): Promise<JobOutcome>;
  close(): Promise<void>;
}

const nothing = new Uint8Array(0);
const noPlaces = new Uint32Array(0);
const done = {
  ok: true as const,
  places: noPlaces,
  mac: nothing,
  length: 0,
  end: 0,
  hint: null,
};

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer as ArrayBuffer, bytes.byteOffset, bytes.byteLength);
}

/** Copy buffers up to this size are reused. */
const copyBytesKept = 16 * 1024 * 1024;

export class StoreJobs {
  private readonly disk: Disk;
  private readonly primitives: Primitives;
  private readonly writers = new Map<number, SegmentWriter>();
  /** Hint buffer of the last closed segment, reused for the next one. */
  private spare: HintEntries | null = null;
  /** Reused for all copies, because discarded shared memory waits for the garbage collector. */
  private copyImage: Buffer | null = null;
  private copyReader: CopyReader | null = null;

  constructor(disk: Disk, primitives: Primitives) {
    this.disk = disk;
    this.primitives = primitives;
  }

  /** Never throws for I/O errors or corrupted data: the outcome reports them. */
  execute(job: Job): JobOutcome {
    const image = { end: job.type === "run" || job.type === "part" ? job.end : 0 };
    try {
      return this.perform(job, image);
    } catch (error) {
      const ours = error instanceof StrongroomError;
      return {
        ok: false,
        full: isDiskFull(error),
        code: ours ? error.code : null,
        detail: ours ? error.detail : error instanceof Error ? error.message : String(error),
        end: image.end,
      };
    }
  }

  private perform(job: Job, outer: { end: number }): JobOutcome {
    switch (job.type) {
      case "begin":
        return this.begin(job.plan);
      case "part":
      case "run":
        return this.run(job, outer);
      case "drop":
        this.writers.get(job.number)?.drop();
        return done;
      case "copy":
        return this.copy(job);
      case "close":
        return this.close(job.number);
      case "abandon":
        return this.abandon(job.number);
      case "warm":
        return this.warm(job.path, job.from, job.to);
      case "replace":
        this.disk.replaceFile(job.path, job.data);
        return done;
      case "remove":
        return this.remove(job.directory, job.paths);
      case "hint":
        return this.hint(job.path, job.segment, job.identity, job);
      case "inspect":
        return this.inspect(job.target, job);
    }
  }

  private begin(plan: SegmentPlan): JobOutcome {
    const hint = this.spare ?? new HintEntries();
    this.writers.set(plan.number, new SegmentWriter(this.disk, this.primitives, plan, hint));
    this.spare = null;
    return done;
  }

  private writer(number: number): SegmentWriter {
    const writer = this.writers.get(number);
    assert(writer !== undefined, "that segment has no writer");
    return writer;
  }

  private run(job: Extract<Job, { type: "run" | "part" }>, outer: { end: number }): JobOutcome {
    const { end, sequence, compress } = job;
    const image = { buffer: asBuffer(job.memory), end, sequence, compress };
    const writer = this.writer(job.number);
    try {
      if (job.type === "run")
        return { ...done, ...writer.write(image, job.commit), end: image.end };
      writer.advance(image);
      return done;
    } finally {
      outer.end = image.end;
    }
  }

  private copy(job: Extract<Job, { type: "copy" }>): JobOutcome {
    const writer = this.writer(job.number);
    const bytes = alignUp(CopyReader.imageBytes(job.list));
    const buffer = this.copyMemory(bytes);
    try {
      const end = reading(job.source.path, () => this.sourceOf(job.source).copy(job.list, buffer));
      const image = { buffer, end, sequence: null, compress: false };
      return { ...done, ...writer.write(image, job.commit), end };
    } finally {
      if (bytes > copyBytesKept) this.disk.releasePages(buffer);
    }
  }

  /** A larger copy holds one large record and gets its own memory. */
  private copyMemory(bytes: number): Buffer {
    if (bytes > copyBytesKept) return this.disk.alignedBuffer(bytes);
    if (this.copyImage === null || this.copyImage.length < bytes) {
      if (this.copyImage !== null) this.disk.releasePages(this.copyImage);
      this.copyImage = this.disk.alignedBuffer(bytes);
    }
    return this.copyImage;
  }

  private sourceOf(source: CopySource): CopyReader {
    if (this.copyReader?.source.number === source.number) {
      source.key.fill(0);
      source.outerKey.fill(0);
      return this.copyReader;
    }
    this.copyReader?.close();
    this.copyReader = null;
    this.copyReader = new CopyReader(this.disk, this.primitives, source);
    return this.copyReader;
  }

  private close(number: number): JobOutcome {
    const writer = this.writer(number);
    writer.close();
    this.writers.delete(number);
    // A flush and a compaction may share this thread, which rarely collects its garbage.
    if (this.spare !== null) detachBuffer(this.spare.entries);
    this.spare = writer.hint.clear();
    this.endCopy();
    return { ...done, length: writer.position };
  }

  private endCopy(): void {
    this.copyReader?.close();
    this.copyReader = null;
  }

  private abandon(number: number): JobOutcome {
    this.endCopy();
    const writer = this.writers.get(number);
    if (writer === undefined) return done;
    this.writers.delete(number);
    writer.dispose();
    return done;
  }

  private warm(path: string, from: number, to: number): JobOutcome {
    const file = this.disk.open(path, { mode: "read" });
    try {
      file.warm(from, to - from);
    } finally {
      file.close();
    }
    return done;
  }

  private remove(directory: string, paths: readonly string[]): JobOutcome {
    for (const path of paths) if (this.disk.status(path) !== null) this.disk.unlink(path);
    this.disk.syncDirectory(directory);
    return done;
  }

  private inspect(target: ScanTarget, raw: RawFileKeys): JobOutcome {
    return new FileKeys(this.primitives, raw).once((keys) => {
      const { closed, chainMac } = target;
      const own = {
        ...target,
        chainMac: asBuffer(chainMac),
        closed: closed && { length: closed.length, lastMac: asBuffer(closed.lastMac) },
      };
      const { entries, proofs } = reading(target.path, () => scanSegment(this.disk, own, keys));
      return { ...done, hint: toDecodedHint(entries, proofs) };
    });
  }

  private hint(
    path: string,
    segment: string,
    identity: HintIdentity,
    raw: RawFileKeys,
  ): JobOutcome {
    return new FileKeys(this.primitives, raw).once((keys) => {
      const own = { ...identity, lastMac: asBuffer(identity.lastMac) };
      try {
        return { ...done, hint: this.readHint(path, segment, own, keys) };
      } catch (error) {
        if (!isSystemError(error)) throw error;
        // The caller reads the segment next, which reveals whether the disk has a problem.
        return done;
      }
    });
  }

  private readHint(
    path: string,
    segment: string,
    identity: HintIdentity,
    keys: FileKeys,
  ): DecodedHint | null {
    if (this.disk.status(path) === null) return null;
    const data = this.disk.readFile(path);
    const file = this.disk.open(segment, { mode: "read" });
    try {
      return decodeHint(identity, data, keys, file);
    } finally {
      file.close();
    }
  }

  /** Closes all files and disposes all keys. Segments that were being written stay unfinished. */
  dispose(): void {
    this.endCopy();
    for (const writer of this.writers.values()) writer.dispose();
    this.writers.clear();
  }
}

/** Runs jobs on the calling thread. */
export class InlineExecutor implements JobExecutor {
  private readonly writer: StoreJobs;

  constructor(disk: Disk, primitives: Primitives) {
    this.writer = new StoreJobs(disk, primitives);
  }

  async run(job: Job): Promise<JobOutcome> {
    return this.writer.execute(job);
  }

  async close(): Promise<void> {
    this.writer.dispose();
  }
}

/** Converts a failed outcome into an error. */
export function errorOf(outcome: Extract<JobOutcome, { ok: false }>): StrongroomError {
  if (outcome.full) return new StrongroomError("STORE_DISK_FULL");
  return new StrongroomError(outcome.code ?? "STORE_WRITE_FAILED", outcome.detail);
}
