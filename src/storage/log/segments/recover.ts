/**
 * Recovers the log: verifies its directory without changing anything. It either returns a log with
 * every durable entry or throws.
 *
 * It detects:
 * - a missing file: all files between the first and the last in the manifest must exist
 * - a renamed file, or one of another cluster or group: by its header
 * - an old or missing manifest: a file after the last listed one has entries
 * - corruption: by the checksums of the frames
 * - an old copy of a file, or a truncated one: indexes must be contiguous across files and reach
 *   the durable index in the manifest, or exactly that index after a clean shutdown
 *
 * Only the end of the last file may be torn, after all data that later frames or the manifest prove
 * to be durable.
 * @module
 */
import { join } from "node:path";
import { putSafe64, readRounded64 } from "../../../base/bytes.ts";
import { StrongroomError } from "../../../base/errors.ts";
import type { Disk } from "../../../base/ports.ts";
import {
  blockBytes,
  fileSeed,
  frameHeaderBytes,
  frameIsWhole,
  plausibleFrame,
} from "../../../formats/files/framing.ts";
import { decodeFileHeader, readHeaderBlock } from "../../../formats/files/header.ts";
import { readManifest } from "../../../formats/files/manifest.ts";
import { FrameScanner } from "../../../formats/files/scanner.ts";
import {
  batchHeaderBytes,
  decodeLogHeader,
  decodeLogState,
  entryHeaderBytes,
  type LogIdentity,
  type LogState,
  logFileKind,
  logFileName,
  logManifestKind,
  manifestName,
  parseFileName,
} from "./format.ts";
import { FileUsage } from "./usage.ts";

/** In-memory state of a log file. */
export interface LogFile {
  readonly number: number;
  readonly path: string;
  readonly seed: number;
  /** Index of its first entry, or of the next one if it is empty. */
  firstIndex: number;
  /** File offset of the last frame found by recovery, or of the first block if there is none. */
  lastFrame: number;
  /** File offset after the last durable frame. */
  end: number;
  /** Number of active readers. The file is not truncated while there are any. */
  readers: number;
  readonly usage: FileUsage;
}

/** A truncated file that can be reused. */
export interface FreeFile {
  readonly path: string;
  /** Number in its header. No stale frame in the file has a higher number. */
  readonly number: number;
}

export interface RecoveredLog {
  /** Null for a new log. */
  readonly state: LogState | null;
  /** In the order of the manifest. */
  readonly files: LogFile[];
  /** Index of the last entry found; first - 1 if there is none. */
  readonly last: number;
  /** Where a write after that entry has left an unusable batch, or null. */
  readonly discarded: string | null;
  readonly free: FreeFile[];
  /** Paths of leftover files without useful data. */
  readonly leftOver: string[];
}

/** Does not modify the disk. @throws LOG_*, FILE_*, FORMAT_*. */
export function recoverLog(disk: Disk, directory: string, identity: LogIdentity): RecoveredLog {
  const present = new Set<number>();
  const free: FreeFile[] = [];
  const leftOver: string[] = [];
  for (const name of disk.list(directory)) {
    const named = parseFileName(name);
    const path = join(directory, name);
    if (named.kind === "unknown" || disk.status(path)?.kind !== "file")
      throw new StrongroomError("LOG_FILE_UNKNOWN", path);
    if (named.kind === "temporary") leftOver.push(path);
    if (named.kind === "log") present.add(named.number);
    if (named.kind === "free") {
      const number = freeNumber(disk, path, identity);
      if (number === 0) leftOver.push(path);
      else free.push({ path, number });
    }
  }
  const state = readState(disk, directory, identity);
  const firstFile = state === null ? 1 : state.firstFile;
  const lastFile = state === null ? 0 : state.lastFile;
  for (let number = firstFile; number <= lastFile; number++)
    if (!present.has(number))
      throw new StrongroomError("LOG_FILE_MISSING", join(directory, logFileName(number)));
  const files: LogFile[] = [];
  let next = state === null ? 1 : state.firstIndex;
  for (const number of [...present].sort((one, other) => one - other)) {
    const file = openedFile(disk, directory, identity, number);
    const listed = number >= firstFile && number <= lastFile;
    if (listed) next = scanFile(disk, file, next);
    if (listed) files.push(file);
    else leftOver.push(checkUnlisted(disk, file, state, next));
  }
  if (state !== null) checkEnd(state, next - 1, directory);
  // A clean shutdown has recorded the last entry, so anything after it was never acknowledged.
  const torn = state?.clean === false ? files.find((one) => hasTornBatch(disk, one, next)) : null;
  const discarded = torn == null ? null : `${torn.path} at offset ${torn.end}, from entry ${next}`;
  return { state, files, last: next - 1, discarded, free, leftOver };
}

/**
 * True if the frames of a file end at a batch that starts with entry `next`. A file may also end
 * with zeros, or with frames from its earlier use, whose entries are older. A torn write cannot be
 * told from a batch that was durable and has decayed since.
 */
function hasTornBatch(disk: Disk, { path, seed, end }: LogFile, next: number): boolean {
  const file = disk.open(path, { mode: "read" });
  try {
    const head = Buffer.alloc(frameHeaderBytes + batchHeaderBytes);
    if (file.read(head, end) < head.length) return false;
    if (readRounded64(head, frameHeaderBytes) === next) return true;
    // The index itself may be the corrupted field.
    const length = plausibleFrame(head, 0, end, file.size());
    if (length < batchHeaderBytes) return false;
    const frame = Buffer.allocUnsafeSlow(frameHeaderBytes + length);
    file.read(frame, end);
    putSafe64(frame, next, frameHeaderBytes);
    return frameIsWhole(frame, 0, length, seed, end);
  } finally {
    file.close();
  }
}

function readState(disk: Disk, directory: string, identity: LogIdentity): LogState | null {
  const path = join(directory, manifestName);
  const corrupted = () => new StrongroomError("FILE_MANIFEST_DAMAGED", path);
  const manifest = readManifest(disk, path, logManifestKind, () => {
    throw corrupted();
  });
  if (manifest === null) return null;
  if (manifest.entries.length !== 1) throw corrupted();
  return decodeLogState(identity, manifest.entries[0]!, path);
}

function readHeader(disk: Disk, path: string, identity: LogIdentity): number {
  const body = decodeFileHeader(logFileKind, readHeaderBlock(disk, path), path);
  return decodeLogHeader(identity, body, path);
}

/** Returns the number in a free file's header, or 0 if the header is not valid. */
function freeNumber(disk: Disk, path: string, identity: LogIdentity): number {
  try {
    return readHeader(disk, path, identity);
  } catch (error) {
    if (error instanceof StrongroomError) return 0;
    throw error;
  }
}

function openedFile(disk: Disk, directory: string, identity: LogIdentity, number: number): LogFile {
  const path = join(directory, logFileName(number));
  const inside = readHeader(disk, path, identity);
  if (inside !== number)
    throw new StrongroomError("LOG_FILE_FOREIGN", `the header of ${path} has number ${inside}`);
  return newFile(number, path);
}

/** Returns the state of a file without entries. */
export function newFile(number: number, path: string): LogFile {
  const lastFrame = blockBytes;
  const end = blockBytes;
  const usage = new FileUsage();
  return { number, path, seed: fileSeed(number), firstIndex: 0, lastFrame, end, readers: 0, usage };
}

/** Sets first index, last frame and end. Returns the index after the file's last entry. */
function scanFile(disk: Disk, file: LogFile, firstIndex: number): number {
  const handle = disk.open(file.path, { mode: "read" });
  try {
    const scanner = new FrameScanner(handle, { seed: file.seed });
    file.firstIndex = firstIndex;
    let next = firstIndex;
    while (scanner.next()) {
      const { index, count } = readBatch(scanner, file.path);
      if (index !== next)
        throw new StrongroomError(
          "LOG_ENTRIES_MISSING",
          `${file.path} at offset ${scanner.position} has entry ${index} instead of ${next}`,
        );
      file.usage.add(scanner.buffer, scanner.bodyAt + batchHeaderBytes, count);
      next += count;
      file.lastFrame = scanner.position;
    }
    file.end = scanner.end;
    return next;
  } finally {
    handle.close();
  }
}

/**
 * Returns the first index and the entry count of the scanner's current frame.
 * @throws FORMAT_TRUNCATED, FORMAT_TRAILING unless the entries fill the body exactly.
 */
export function readBatch(scanner: FrameScanner, path: string): { index: number; count: number } {
  const { buffer, bodyAt, bodyLength, position } = scanner;
  const refusal = (code: "FORMAT_TRUNCATED" | "FORMAT_TRAILING") =>
    new StrongroomError(code, `${path}: the batch at offset ${position}`);
  const end = bodyAt + bodyLength;
  let at = bodyAt + batchHeaderBytes;
  if (at > end) throw refusal("FORMAT_TRUNCATED");
  const index = readRounded64(buffer, bodyAt);
  const count = buffer.readUInt32BE(bodyAt + 8);
  for (let n = 0; n < count; n++) {
    const entry = at + entryHeaderBytes;
    at = entry > end ? entry : entry + buffer.readUInt32BE(at);
    if (at > end) throw refusal("FORMAT_TRUNCATED");
  }
  if (at < end) throw refusal("FORMAT_TRAILING");
  return { index, count };
}

/**
 * Checks a file that the manifest does not list. It was either truncated, or created but not yet
 * listed.
 */
function checkUnlisted(disk: Disk, file: LogFile, state: LogState | null, next: number): string {
  if (state !== null && file.number < state.firstFile) return file.path;
  const expected = state === null ? 1 : state.lastFile + 1;
  const empty = file.number === expected && scanFile(disk, file, next) === next;
  if (empty) return file.path;
  throw new StrongroomError(
    state === null ? "LOG_MANIFEST_MISSING" : "LOG_MANIFEST_OLD",
    `${file.path} is not in the manifest`,
  );
}

function checkEnd(state: LogState, last: number, directory: string): void {
  const enough = state.clean ? last === state.durable : last >= state.durable;
  if (!enough)
    throw new StrongroomError(
      "LOG_ENTRIES_MISSING",
      `${directory}: the last entry is ${last}, but entry ${state.durable} was durable`,
    );
}
