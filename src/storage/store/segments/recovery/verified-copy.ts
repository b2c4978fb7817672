/**
 * Reads the files of a store for a snapshot or a base backup. Hazard: a copy of a corrupted segment
 * replaces the good ones over time. A disk may also return different bytes on a second read, so
 * each byte is read once, and the verification and the copy share it.
 * @module
 */
import { assert } from "../../../../base/assert.ts";
import { detachBuffer } from "../../../../base/bytes.ts";
import { StrongroomError } from "../../../../base/errors.ts";
import type { DiskFile } from "../../../../base/ports.ts";
import { kindCommit } from "../../../../formats/codec/record.ts";
import { blockBytes } from "../../../../formats/files/framing.ts";
import { manifestPath, segmentPath } from "../format/file-names.ts";
import { type ManifestState, readState } from "../format/manifest.ts";
import { isCorruption, reading, verificationError } from "../worker/read-errors.ts";
import { type FrameSource, type StoreFiles, unverifiedFrames } from "./segment-files.ts";
import { type ListedSegment, requireIntact } from "./verify.ts";

const pieceBytes = 256 * 1024;
/** The verification reads up to two of its windows beyond the copy. */
const aheadBytes = 2 << 20;

/** The manifest's bytes, and what they say. @throws a `verificationError`. */
export function readVerifiedManifest(files: StoreFiles): { bytes: Buffer; state: ManifestState } {
  const { disk, directory, primitives, keys, place } = files;
  const path = manifestPath(directory);
  const bytes = reading(path, () => disk.readFile(path), verificationError);
  const once = { status: () => disk.status(path), readFile: () => bytes };
  const decode = () => readState(primitives, keys, once, directory, place);
  const read = reading(path, decode, verificationError);
  assert(read !== null, "the manifest has just been read");
  return { bytes, state: read.state };
}

/** Reads a closed segment from its start to its end. The caller must close it. */
export class VerifiedSegment {
  readonly length: number;
  private readonly file: DiskFile;
  private readonly steps: Generator<number, void>;
  private readonly failed: () => void;
  /** The pieces that the verification or the copy still needs, by their number in the file. */
  private readonly pieces = new Map<number, Buffer>();
  /** The offset of the verification's latest read. It never reads before that again. */
  private verifiedTo = 0;
  private copiedTo = 0;
  private loadedTo = 0;

  /** @param failed - Called before `read` reports corruption. */
  constructor(files: StoreFiles, listed: ListedSegment, failed: () => void) {
    const path = segmentPath(files.directory, listed.number);
    this.file = reading(path, () => files.disk.open(path, { mode: "read" }), verificationError);
    this.length = listed.length;
    this.failed = failed;
    const read = (target: Uint8Array, at: number): number => {
      this.verifiedTo = at;
      return this.fill(target, at);
    };
    const shared = { path, read, size: () => this.length, close() {} };
    this.steps = requireIntact({ ...files, disk: { open: () => shared } }, path, listed);
  }

  /**
   * Loads the next bytes into the page cache on another thread, so that `read` does not block the
   * node on a slow disk. If that fails, `read` meets the error again and reports it.
   */
  async load(bytes: number): Promise<void> {
    const end = Math.min(this.copiedTo + bytes + aheadBytes, this.length);
    for (; this.loadedTo < end; this.loadedTo += pieceBytes) {
      const length = Math.min(pieceBytes, this.length - this.loadedTo);
      await new Promise((done) => this.file.loadAsync(this.loadedTo, length, done));
    }
  }

  /**
   * Fills `target` with the next bytes. The last bytes are returned only if the whole segment is
   * intact, so a copy that is complete is also correct.
   * @throws a `verificationError`.
   */
  read(target: Buffer): void {
    const end = this.copiedTo + target.length;
    assert(end <= this.length, "a read must end within the segment");
    try {
      while (this.verifiedTo < end && this.steps.next().done !== true);
      this.fill(target, this.copiedTo);
    } catch (cause) {
      const error = verificationError(this.file.path, cause);
      if (isCorruption(error)) this.failed();
      throw error;
    }
    this.copiedTo = end;
    this.release(Math.min(end, this.verifiedTo));
  }

  close(): void {
    this.steps.return();
    this.release(Number.POSITIVE_INFINITY);
    this.file.close();
  }

  private fill(target: Uint8Array, from: number): number {
    const end = Math.min(from + target.length, this.length);
    for (let at = from; at < end;) {
      const piece = this.piece(Math.floor(at / pieceBytes));
      at += piece.copy(target, at - from, at % pieceBytes);
    }
    return end - from;
  }

  private piece(number: number): Buffer {
    const known = this.pieces.get(number);
    if (known !== undefined) return known;
    const { file, length } = this;
    const at = number * pieceBytes;
    const piece = Buffer.allocUnsafeSlow(Math.min(pieceBytes, length - at));
    if (file.read(piece, at) < piece.length)
      throw new StrongroomError("STORE_DAMAGED", `${file.path} is shorter than ${length} bytes`);
    this.pieces.set(number, piece);
    return piece;
  }

  private release(before: number): void {
    for (const [number, piece] of this.pieces) {
      if ((number + 1) * pieceBytes > before) return;
      this.pieces.delete(number);
      detachBuffer(piece);
    }
  }
}

/**
 * Verifies the checksums of a closed segment. Yields between steps.
 * @throws STORE_DAMAGED, and the errors of `unverifiedFrames`.
 */
export function* requireChecksums(source: FrameSource, number: number): Generator<void> {
  const path = segmentPath(source.directory, number);
  let committedTo = blockBytes;
  let pauseAt = pieceBytes;
  for (const { buffer, bodyAt, position, end } of unverifiedFrames(source, number)) {
    if (buffer[bodyAt] === kindCommit) committedTo = end;
    if (position < pauseAt) continue;
    pauseAt = position + pieceBytes;
    yield;
  }
  if (committedTo !== source.disk.status(path)?.bytes)
    throw new StrongroomError("STORE_DAMAGED", `${path}: intact up to offset ${committedTo}`);
}
