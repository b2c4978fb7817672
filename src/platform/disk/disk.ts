/**
 * Node.js implementation of the Disk port. Hazards: a name is not durable before its directory is
 * synced, a filesystem may accept O_DIRECT and then refuse direct I/O, and two processes may use
 * one directory. See open(2), fsync(2), rename(2), flock(2).
 * @module
 */
import {
  closeSync,
  constants,
  fsyncSync,
  linkSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  realpathSync,
  renameSync,
  rmdirSync,
  statfsSync,
  statSync,
  unlinkSync,
} from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import {
  type Disk,
  type DiskFile,
  type FileLock,
  type FileStatus,
  type OpenOptions,
  readRow,
} from "../../base/ports.ts";
import { checkTable } from "../crypto/bounds.ts";
import { loadNative, type NativeAddon } from "../native/native.ts";
import { alignedBuffer, directAlignment } from "./aligned.ts";
import { appendToFile } from "./append.ts";
import { descriptorsMax } from "./descriptors.ts";
import { NodeFile } from "./file.ts";
import { lockFile } from "./lock.ts";
import { readEach } from "./read-many.ts";
import { overwriteAsync, replaceFile, replaceFileAsync } from "./replace.ts";
import { unlinkInPieces } from "./unlink.ts";
import { nameFile, openUnnamed } from "./unnamed.ts";

const directoryMode = 0o700;
const fileMode = 0o600;
/** The Finder of macOS leaves this file in the folders that it shows. It is never listed. */
const finderFile = ".DS_Store";
/**
 * Linux only. Elsewhere each write is followed by a sync, which Node performs with F_FULLFSYNC on
 * macOS. There, O_DSYNC and fsync(2) alone would leave the data in the drive's cache.
 */
const directFlag = constants.O_DIRECT ?? 0;
/** A block of aligned memory for the probing read in `openDirect`. */
const probe = alignedBuffer(directAlignment);

export class NodeDisk implements Disk {
  readonly descriptorsMax = descriptorsMax();
  readonly #native: NativeAddon | null;

  constructor(native: NativeAddon | null = loadNative()) {
    this.#native = native;
  }

  open(path: string, options: OpenOptions): DiskFile {
    // Another user with access to the directory could plant a link to any of this user's files.
    let flags =
      options.mode === "read" ? constants.O_RDONLY : constants.O_RDWR | constants.O_NOFOLLOW;
    if (options.mode === "create") flags |= constants.O_CREAT | constants.O_EXCL;
    if (options.dsync === true) flags |= constants.O_DSYNC;
    if (options.direct === true && directFlag !== 0) {
      const fd = openDirect(path, flags);
      if (fd >= 0) return new NodeFile(path, fd, true, this.#native);
      // The failed attempt may have created the file (open(2): O_DIRECT on tmpfs before Linux 6.6).
      flags &= ~constants.O_EXCL;
    }
    return new NodeFile(path, openSync(path, flags, fileMode), false, this.#native);
  }

  createUnnamed(unused: string) {
    const fd = openUnnamed(unused, fileMode);
    if (fd === null) return null;
    const file = new NodeFile(unused, fd, false, this.#native);
    return { file, link: (path: string) => nameFile(fd, path) };
  }

  readMany(files: readonly DiskFile[], target: Uint8Array, rows: Uint32Array, count: number): void {
    if (this.#native === null) {
      readEach(files, target, rows, count);
      return;
    }
    checkTable(rows, count, readRow);
    for (let n = 0; n < count; n++) rows[n * readRow] = (files[n] as NodeFile).openFd;
    this.#native.preadMany(target, rows, count);
  }

  list(directory: string): string[] {
    try {
      return readdirSync(directory)
        .filter((name) => name !== finderFile)
        .sort();
    } catch (error) {
      if (codeOf(error) === "ENOENT") return [];
      throw error;
    }
  }

  status(path: string): FileStatus | null {
    const found = lstatSync(path, { throwIfNoEntry: false });
    if (found === undefined) return null;
    const kind = found.isFile() ? "file" : found.isDirectory() ? "directory" : "other";
    const status = {
      kind,
      bytes: found.size,
      mode: found.mode & 0o7777,
      links: found.nlink,
      device: found.dev,
    } as const;
    const isTrusted = found.uid === 0 || found.uid === process.geteuid?.();
    return isTrusted ? status : { ...status, isForeign: true };
  }

  realPath(given: string): string {
    const path = resolve(given);
    const parent = dirname(path);
    try {
      return realpathSync(path);
    } catch (error) {
      if (!["ENOENT", "ENOTDIR"].includes(codeOf(error)) || parent === path) throw error;
      return join(this.realPath(parent), basename(path));
    }
  }

  makeDirectory(path: string): void {
    // A link to a directory is accepted, because data directories are often moved to another disk
    // that way.
    const exists = (): boolean => statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
    if (exists()) return;
    const parent = dirname(path);
    if (parent !== path) this.makeDirectory(parent);
    try {
      mkdirSync(path, { mode: directoryMode });
    } catch (error) {
      // Nodes that start concurrently may share a state directory.
      if (codeOf(error) !== "EEXIST" || !exists()) throw error;
    }
    try {
      this.syncDirectory(parent);
    } catch (error) {
      // Ignore a filesystem without directory fsync: callers that need it call syncDirectory, which
      // reports it. EACCES: the parent belongs to another user, and we may traverse but not read
      // it.
      if (["EINVAL", "ENOTSUP", "EACCES"].includes(codeOf(error))) return;
      // Otherwise the next call would find the directory, and take its name to be durable.
      try {
        rmdirSync(path);
      } catch {} // The failed sync is the error to report.
      throw error;
    }
  }

  rename(from: string, to: string): void {
    renameSync(from, to);
  }

  unlink(path: string): void {
    unlinkSync(path);
  }

  removeDirectory(path: string): void {
    try {
      rmdirSync(path);
    } catch (error) {
      if (codeOf(error) !== "ENOTEMPTY" || readdirSync(path).join() !== finderFile) throw error;
      unlinkSync(join(path, finderFile));
      rmdirSync(path);
    }
  }

  unlinkInPieces(path: string): Promise<void> {
    return unlinkInPieces(path);
  }

  link(from: string, to: string): void {
    linkSync(from, to);
  }

  syncDirectory(directory: string): void {
    const fd = openSync(directory, constants.O_RDONLY | constants.O_DIRECTORY);
    try {
      fsyncSync(fd);
    } finally {
      closeSync(fd);
    }
  }

  readFile(path: string): Buffer {
    return readFileSync(path);
  }

  replaceFile(path: string, data: Uint8Array): void {
    replaceFile(this, path, data);
  }

  replaceFileAsync(path: string, data: Uint8Array): Promise<void> {
    return replaceFileAsync(path, data, fileMode);
  }

  appendAsync(path: string, data: Uint8Array, sync?: "sync"): Promise<void> {
    return appendToFile(path, data, fileMode, sync);
  }

  overwriteAsync(path: string, data: Uint8Array): Promise<void> {
    return overwriteAsync(path, data, fileMode);
  }

  lock(path: string, mode?: "existing"): FileLock | null {
    return lockFile(path, this.#native, mode);
  }

  map(file: DiskFile, bytes: number): Buffer | null {
    const mapped = this.#native?.mapFile(file.fd, bytes);
    return mapped === undefined ? null : Buffer.from(mapped);
  }

  alignedBuffer(bytes: number): Buffer {
    return alignedBuffer(bytes);
  }

  releasePages(buffer: Buffer): boolean {
    return this.#native?.pagesGiveBack(buffer) === 0;
  }

  freeBytes(directory: string): number {
    const found = statfsSync(directory);
    return found.bavail * found.bsize;
  }

  volumeBytes(directory: string): number {
    const found = statfsSync(directory);
    return found.blocks * found.bsize;
  }
}

/** A descriptor on which a direct read succeeded, or -1 if direct I/O is not available. */
function openDirect(path: string, flags: number): number {
  let fd = -1;
  try {
    fd = openSync(path, flags | directFlag, fileMode);
    readSync(fd, probe, 0, directAlignment, 0);
    return fd;
  } catch (error) {
    if (fd >= 0) closeSync(fd);
    if (codeOf(error) !== "EINVAL" && codeOf(error) !== "ENOTSUP") throw error;
    return -1;
  }
}

function codeOf(error: unknown): string {
  return String((error as NodeJS.ErrnoException | null)?.code ?? "");
}
