/**
 * The blocking calls behind the `Volumes` port. Once a node has started, only a volume thread may
 * run them.
 * @module
 */
import * as fs from "node:fs";
import { basename, dirname, join } from "node:path";
import type { BlockingFiles, FileContents, Place, ReadOptions } from "../../base/ports.ts";
import { ownGroups } from "../disk/secret-file.ts";
import type { CallControl } from "./control.ts";

const { O_RDONLY, O_NONBLOCK, O_NOCTTY, O_DIRECTORY } = fs.constants;
/** A read cannot be cancelled, so a device such as /dev/zero would otherwise fill the memory. */
const fileBytesMax = 64 << 20;

export const codeOf = (error: unknown): string => String(Object(error).code);

/** Runs `work`, and returns `otherwise` if it fails with one of `codes`. */
export function unless<T, U>(codes: readonly string[], work: () => T, otherwise: U): T | U {
  try {
    return work();
  } catch (error) {
    if (codes.includes(codeOf(error))) return otherwise;
    throw error;
  }
}

export function openFile(path: string, flags: string | number): { fd: number } & Disposable {
  const fd = fs.openSync(path, flags, 0o600);
  return { fd, [Symbol.dispose]: () => fs.closeSync(fd) };
}

export function syncFolder(path: string): void {
  using folder = openFile(path, O_RDONLY | O_DIRECTORY);
  fs.fsyncSync(folder.fd);
}

/** Durably writes a new file. Each piece counts as progress, so a slow volume does not stall. */
export function writeNew(control: CallControl, path: string, bytes: Uint8Array): void {
  using file = openFile(path, "wx");
  for (let at = 0; at < bytes.length; control.progressed())
    at += fs.writeSync(file.fd, bytes, at, Math.min(bytes.length - at, 1 << 20));
  fs.fdatasyncSync(file.fd);
  control.progressed();
}

/** Reads up to `bytesMax` bytes, and leaves no other copy in memory. A pipe has no size. */
function readAll(fd: number, expectedBytes: number, bytesMax: number): Buffer {
  const parts: Buffer[] = [];
  let length = 0;
  try {
    while (length < bytesMax) {
      const room = Math.min(Math.max(expectedBytes - length, 4096), bytesMax - length);
      const part = Buffer.allocUnsafeSlow(room);
      const read = fs.readSync(fd, part, 0, room, null);
      if (read === 0) break;
      parts.push(part.subarray(0, read));
      length += read;
    }
    const bytes = Buffer.allocUnsafeSlow(length);
    parts.reduce((at, part) => at + part.copy(bytes, at), 0);
    return bytes;
  } finally {
    for (const part of parts) part.fill(0);
  }
}

/** The status comes from the descriptor, because another file could take the name at any time. */
export function readFile(path: string, options: ReadOptions = {}): FileContents {
  const { bytesMax = fileBytesMax + 1, isRegularOnly = false } = options;
  // O_NONBLOCK prevents the open from blocking on a pipe without a writer.
  using file = openFile(path, O_RDONLY | O_NOCTTY | (isRegularOnly ? O_NONBLOCK : 0));
  const found = fs.fstatSync(file.fd);
  const status = {
    regular: found.isFile(),
    mode: found.mode & 0o7777,
    ownerTrusted: found.uid === 0 || found.uid === process.geteuid?.(),
    groupTrusted: found.uid === 0 || ownGroups().includes(found.gid),
    bytes: found.size,
  };
  const isSkipped = found.size > bytesMax || (isRegularOnly && !status.regular);
  const bytes = readAll(file.fd, found.size, isSkipped ? 0 : bytesMax);
  if (options.bytesMax !== undefined || Math.max(found.size, bytes.length) <= fileBytesMax)
    return { status, bytes };
  bytes.fill(0);
  const details = { code: "EFBIG", syscall: "read", path };
  throw Object.assign(new Error(`EFBIG: the file is larger than 64 MiB, read '${path}'`), details);
}

export const blockingFiles: BlockingFiles = {
  read: readFile,
  glob: (pattern) => fs.globSync(pattern).sort(),
};

export function listFiles(folder: string): string[] {
  const isFile = (name: string) =>
    fs.statSync(join(folder, name), { throwIfNoEntry: false })?.isFile();
  return fs.readdirSync(folder).filter(isFile);
}

export function locate(path: string): Place {
  const real = unless(["ENOENT", "ENOTDIR"], () => fs.realpathSync.native(path), null);
  if (real !== null) return { path: real, device: fs.statSync(real).dev };
  const parent = locate(dirname(path));
  return { ...parent, path: join(parent.path, basename(path)) };
}

export function holdsFiles(path: string, prefix: string): boolean {
  const status = unless(["ENOENT", "ENOTDIR"], () => fs.statSync(path), null);
  if (status?.isDirectory() !== true) return status !== null;
  const names = unless(["ENOENT"], () => fs.readdirSync(path), []);
  return names.some((name) => name.startsWith(prefix));
}

/** Removes a temporary file. A later call removes one that remains. */
export function removeQuietly(path: string): void {
  try {
    fs.unlinkSync(path);
  } catch {}
}

/** The procedure of `Disk.replaceFile`, which stops short of the rename if nobody waits for it. */
export function replaceFile(control: CallControl, path: string, bytes: Uint8Array): void {
  const temporary = `${path}.tmp`;
  fs.rmSync(temporary, { force: true });
  try {
    writeNew(control, temporary, bytes);
    control.requireWanted();
    fs.renameSync(temporary, path);
  } catch (error) {
    removeQuietly(temporary);
    throw error;
  }
  control.progressed();
  syncFolder(dirname(path));
}
