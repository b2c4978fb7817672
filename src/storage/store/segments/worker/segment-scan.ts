/**
 * Reads a segment from its first frame and follows its commit chain. Used for the open segment
 * after a crash, for a closed one without a hint, before a compaction, and for verification. It
 * changes nothing.
 *
 * Only runs that end in a valid commit count. In the open segment the chain may end early (a torn
 * write). In a closed one it must reach the length and the MAC recorded in the manifest.
 * @module
 */

import { ByteWriter, detachBuffer, equalBytes } from "../../../../base/bytes.ts";
import { StrongroomError } from "../../../../base/errors.ts";
import type { Disk } from "../../../../base/ports.ts";
import {
  type CommitFields,
  checkRecord,
  commitMacAt,
  commitMacBytes,
  kindCommit,
  kindControl,
  kindPut,
  readCommit,
} from "../../../../formats/codec/record.ts";
import { blockBytes, fileSeed, frameHeaderBytes } from "../../../../formats/files/framing.ts";
import {
  FrameScanner,
  type ScannedDisk,
  type ScannedFile,
} from "../../../../formats/files/scanner.ts";
import type { MacKey, XtsKey } from "../../../../platform/crypto/primitives.ts";
import type { SegmentHeader } from "../format/header.ts";
import { HintEntries } from "../format/hint.ts";
import { RunDigest } from "../format/run-digest.ts";
import type { FileKeys } from "../format/segment-keys.ts";

export interface ScanTarget {
  readonly path: string;
  readonly number: number;
  readonly sealed: boolean;
  /** Size of a closed segment and the MAC of its last commit; null for the open segment. */
  readonly closed: { readonly length: number; readonly lastMac: Buffer } | null;
  /** The start of the commit chain, from the header. */
  readonly chainNumber: number;
  readonly chainMac: Buffer;
}

/** Creates the target for a segment with this header. `closed` as in ScanTarget. */
export function scanTarget(
  { number, keyId, chainNumber, chainMac }: SegmentHeader,
  path: string,
  closed: ScanTarget["closed"],
): ScanTarget {
  return { path, number, sealed: keyId !== 0, closed, chainNumber, chainMac };
}

export interface ScanResult {
  readonly entries: HintEntries;
  /**
   * For an unencrypted segment, one value per entry: the MAC of a put (run-digest.ts), or zeros for
   * a tombstone.
   */
  readonly proofs: Buffer;
  /** Number of commits, and the last one, or null. */
  readonly commits: number;
  readonly last: CommitFields | null;
  readonly lastMac: Buffer;
  /** File offsets of the start and the end of the last committed run, both block-aligned. */
  readonly lastRun: number;
  readonly end: number;
}

interface ScanVisitor {
  /** If true, the result has no entries and no proofs, which grow with the number of records. */
  readonly omitsEntries?: boolean | undefined;
  /** A put, possibly from a run without a commit. The visitor may decrypt its body in place. */
  put?(buffer: Buffer, bodyAt: number, length: number, offset: number): void;
  commit?(commit: CommitFields, mac: Buffer): void;
}

/** Bytes per read; longer frames are read with one call. */
const windowBytesMax = 1024 * 1024;
/** Bytes between two steps of `scanInSteps`. */
const pauseBytes = 256 * 1024;

const noProof = Buffer.alloc(commitMacBytes);

class SegmentScan {
  readonly entries = new HintEntries();
  readonly proofs = new ByteWriter(commitMacBytes);
  commits = 0;
  last: CommitFields | null = null;
  lastMac: Buffer;
  lastRun = blockBytes;
  end = blockBytes;
  private readonly digest: RunDigest;
  private readonly target: ScanTarget;
  private readonly visitor: ScanVisitor;
  private mark = this.entries.mark();

  constructor(target: ScanTarget, mac: MacKey, visitor: ScanVisitor) {
    this.target = target;
    this.digest = new RunDigest(mac);
    this.visitor = visitor;
    this.lastMac = target.chainMac;
  }

  /** Yields at regular intervals, so that other work can run on the thread. */
  *run(file: ScannedFile, outer: XtsKey | null): Generator<number> {
    let pauseAt = pauseBytes;
    const end = this.target.closed?.length ?? file.size();
    const windowBytes = Math.min(windowBytesMax, Math.max(end, blockBytes));
    const scanner = new FrameScanner(file, {
      seed: fileSeed(this.target.number),
      end,
      windowBytes,
      outer,
    });
    this.digest.begin(this.lastMac);
    while (scanner.next()) {
      const { buffer, bodyAt, bodyLength } = scanner;
      if (scanner.position >= pauseAt) {
        yield scanner.position - pauseAt + pauseBytes;
        pauseAt = scanner.position + pauseBytes;
      }
      const kind = checkRecord(buffer, bodyAt, bodyLength, this.target.sealed);
      if (kind !== kindCommit) {
        this.digest.add(buffer, bodyAt - frameHeaderBytes, bodyLength, this.target.sealed);
        if (this.visitor.omitsEntries !== true) this.addEntry(scanner, kind);
        if (kind === kindPut) this.visitor.put?.(buffer, bodyAt, bodyLength, scanner.position);
      } else if (!this.commit(buffer, bodyAt)) {
        this.broken(scanner);
        break;
      } else {
        this.lastRun = this.end;
        this.end = scanner.end;
      }
    }
    this.entries.reset(this.mark);
    detachBuffer(scanner.buffer);
    this.digest.dispose();
  }

  private addEntry({ buffer, bodyAt, bodyLength, position }: FrameScanner, kind: number): void {
    this.entries.add(buffer, bodyAt, bodyLength, position);
    if (!this.target.sealed && kind !== kindControl)
      this.proofs.bytes(kind === kindPut ? this.digest.proof : noProof);
  }

  private commit(buffer: Buffer, at: number): boolean {
    const { frames: claimed, ...commit } = readCommit(buffer, at);
    const mac = Buffer.alloc(commitMacBytes);
    const { frames } = this.digest;
    this.digest.finish(buffer, at, mac, 0);
    const before = this.last?.number ?? this.target.chainNumber;
    const found = buffer.subarray(at + commitMacAt, at + commitMacAt + commitMacBytes);
    if (claimed !== frames || commit.number !== before + 1 || !equalBytes(mac, found)) return false;
    this.commits++;
    this.last = commit;
    this.lastMac = mac;
    this.mark = this.entries.mark();
    this.digest.begin(mac);
    this.visitor.commit?.(commit, mac);
    return true;
  }

  /**
   * Handles a complete frame that breaks the commit chain. It is a leftover of a failed write,
   * unless a later frame proves that this position had been synced, in which case it is corruption.
   */
  private broken(scanner: FrameScanner): void {
    const { position } = scanner;
    while (scanner.next())
      if (scanner.syncedThrough > position)
        throw new StrongroomError(
          "STORE_DAMAGED",
          `${this.target.path}: the chain of commits breaks at offset ${position}`,
        );
  }
}

/**
 * Scans in steps and yields the number of bytes read since the last step. The file stays open, so
 * it may be deleted in the meantime.
 * @throws STORE_DAMAGED, FILE_FRAME_DAMAGED, FORMAT_*, or Node's errors.
 */
export function* scanInSteps(
  disk: ScannedDisk,
  target: ScanTarget,
  { mac, outer }: FileKeys,
  visitor: ScanVisitor = {},
): Generator<number, ScanResult> {
  const file = disk.open(target.path, { mode: "read" });
  const scan = new SegmentScan(target, mac, visitor);
  try {
    yield* scan.run(file, outer);
  } finally {
    file.close();
  }
  const { closed } = target;
  if (closed !== null && (scan.end !== closed.length || !equalBytes(scan.lastMac, closed.lastMac)))
    throw new StrongroomError(
      "STORE_DAMAGED",
      `${target.path}: intact up to offset ${scan.end} of ${closed.length}`,
    );
  const { entries, commits, last, lastMac, lastRun, end } = scan;
  return { entries, proofs: scan.proofs.view(), commits, last, lastMac, lastRun, end };
}

/** Scans without yielding. @throws The errors of `scanInSteps`. */
export function scanSegment(
  disk: Disk,
  target: ScanTarget,
  keys: FileKeys,
  visitor: ScanVisitor = {},
): ScanResult {
  return runSteps(scanInSteps(disk, target, keys, visitor));
}

/** Runs a generator to completion and returns its result. */
export function runSteps<T>(steps: Generator<unknown, T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}
