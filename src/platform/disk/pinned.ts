/**
 * Accesses files in a directory that other users can write to. Hazard: a symbolic link there can
 * lead to this user's files, and opening a named pipe or a device can block or have side effects.
 * Checking a path first does not help, because it can be replaced before it is used.
 *
 * So each component of a path is pinned with O_PATH, which opens nothing, and its type is taken
 * from the descriptor. Node has no openat(2), but `/proc/self/fd/N` always leads to the pinned
 * inode, whatever has happened to its name. See open(2), proc_pid_fd(5).
 *
 * Without /proc, as on macOS, each component is checked by name instead. That is only safe if no
 * other user can replace it afterwards, so directories that others can write to are refused there.
 * @module
 */
import * as fs from "node:fs";
import { assert } from "../../base/assert.ts";
import { StrongroomError } from "../../base/errors.ts";

/** Linux's O_PATH on x64 and arm64. Node does not export it. */
const pathOnly = 0o10000000;
const { O_DIRECTORY, O_NOFOLLOW } = fs.constants;
const descriptors = "/proc/self/fd";

function hasDescriptors(): boolean {
  return process.platform === "linux" && fs.existsSync(descriptors);
}

/** The type of a file, for messages. */
export function typeOf(status: fs.Stats): string {
  if (status.isSymbolicLink()) return "a symbolic link";
  if (status.isDirectory()) return "a directory";
  return status.isFile() ? "a regular file" : "a special file";
}

/** One inode. The methods throw Node's errors, and DISK_PROC_MISSING. */
export abstract class Pinned implements Disposable {
  /** The path by which it was found, for messages. */
  readonly name: string;
  /** A path that refers to this inode until it is disposed. Check its status before opening it. */
  readonly path: string;

  protected constructor(path: string, name: string) {
    this.path = path;
    this.name = name;
  }

  /** Pins a directory that the operator specified. Links in this path are followed. */
  static rootSync(path: string): Pinned {
    if (hasDescriptors()) return new ByDescriptor(fs.openSync(path, pathOnly | O_DIRECTORY), path);
    const real = fs.realpathSync.native(path);
    return new ByName(real, path, fs.lstatSync(real)).asFolder();
  }

  /** The path of an entry of this directory, for calls that do not follow a link at the end. */
  pathOf(entry: string): string {
    assert(entry !== "" && entry !== ".." && !entry.includes("/"), "one component of a path");
    return `${this.path}/${entry}`;
  }

  /** Pins an entry of any type. For a link, the link itself is pinned. */
  abstract entrySync(entry: string): Pinned;
  /** Pins a subdirectory. @throws ENOTDIR for anything else, including a link to a directory. */
  abstract folderSync(entry: string): Pinned;
  abstract statusSync(): fs.Stats;
  /** The inode's path, without links. */
  abstract realPath(): string;
  abstract [Symbol.dispose](): void;
}

class ByDescriptor extends Pinned {
  readonly #fd: number;

  constructor(fd: number, name: string) {
    super(`${descriptors}/${fd}`, name);
    this.#fd = fd;
  }

  entrySync(entry: string): Pinned {
    return this.#pin(entry, 0);
  }

  folderSync(entry: string): Pinned {
    return this.#pin(entry, O_DIRECTORY);
  }

  #pin(entry: string, flags: number): Pinned {
    const name = `${this.name}/${entry}`;
    try {
      return new ByDescriptor(fs.openSync(this.pathOf(entry), pathOnly | O_NOFOLLOW | flags), name);
    } catch (error) {
      throw Object.assign(error as Error, { path: name });
    }
  }

  statusSync(): fs.Stats {
    return fs.fstatSync(this.#fd);
  }

  realPath(): string {
    return fs.readlinkSync(this.path);
  }

  [Symbol.dispose](): void {
    fs.closeSync(this.#fd);
  }
}

class ByName extends Pinned {
  readonly #status: fs.Stats;

  /** @param status - From lstat(2). */
  constructor(path: string, name: string, status: fs.Stats) {
    super(path, name);
    this.#status = status;
    const isOwn = status.uid === 0 || status.uid === process.geteuid?.();
    if (status.isDirectory() && (!isOwn || (status.mode & 0o022) !== 0))
      throw new StrongroomError("DISK_PROC_MISSING", JSON.stringify(name));
  }

  /** @throws ENOTDIR, like open(2) with O_DIRECTORY. */
  asFolder(): Pinned {
    if (this.#status.isDirectory()) return this;
    const details = { code: "ENOTDIR", syscall: "open", path: this.name };
    throw Object.assign(new Error(`ENOTDIR: not a directory, open '${this.name}'`), details);
  }

  entrySync(entry: string): ByName {
    const path = this.pathOf(entry);
    return new ByName(path, `${this.name}/${entry}`, fs.lstatSync(path));
  }

  folderSync(entry: string): Pinned {
    return this.entrySync(entry).asFolder();
  }

  statusSync(): fs.Stats {
    return this.#status;
  }

  realPath(): string {
    return this.path;
  }

  [Symbol.dispose](): void {}
}
