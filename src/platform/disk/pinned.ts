/**
 * Accesses files in a directory that other users can write to. Hazard: a symbolic link there can
 * lead to this user's files, and opening a named pipe or a device can block or have side effects.
 * Checking a path first does not help, because it can be replaced before it is used.
 *
 * So each component of a path is pinned with O_PATH, which opens nothing, and its type is taken
 * from the descriptor. Node has no openat(2), but `/proc/self/fd/N` always leads to the pinned
 * inode, whatever has happened to its name. See open(2), proc_pid_fd(5).
 * @module
 */
import * as fs from "node:fs";
import { promisify } from "node:util";
import { assert } from "../../base/assert.ts";
import { StrongroomError } from "../../base/errors.ts";

/** Linux's O_PATH on x64 and arm64. Node does not export it. */
const pathOnly = 0o10000000;
const { O_DIRECTORY, O_NOFOLLOW } = fs.constants;
const descriptors = "/proc/self/fd";

const open = promisify(fs.open);
let hasDescriptors = false;

/** Without this check, every pinned file would seem to be missing. */
function requireDescriptors(): void {
  hasDescriptors ||= fs.existsSync(descriptors);
  if (!hasDescriptors) throw new StrongroomError("DISK_PROC_MISSING");
}

/** The type of a file, for messages. */
export function typeOf(status: fs.Stats): string {
  if (status.isSymbolicLink()) return "a symbolic link";
  if (status.isDirectory()) return "a directory";
  return status.isFile() ? "a regular file" : "a special file";
}

/** One inode. The methods throw Node's errors. */
export class Pinned implements Disposable {
  /** The path by which it was found, for messages. */
  readonly name: string;
  readonly #fd: number;

  private constructor(fd: number, name: string) {
    this.#fd = fd;
    this.name = name;
  }

  /** Pins a directory that the operator specified. Links in this path are followed. */
  static rootSync(path: string): Pinned {
    requireDescriptors();
    return new Pinned(fs.openSync(path, pathOnly | O_DIRECTORY), path);
  }

  static async root(path: string): Promise<Pinned> {
    requireDescriptors();
    return new Pinned(await open(path, pathOnly | O_DIRECTORY), path);
  }

  /** Refers to this inode until it is disposed. Check its status before opening it. */
  get path(): string {
    return `${descriptors}/${this.#fd}`;
  }

  /** The path of an entry of this directory, for calls that do not follow a link at the end. */
  pathOf(entry: string): string {
    assert(entry !== "" && entry !== ".." && !entry.includes("/"), "one component of a path");
    return `${this.path}/${entry}`;
  }

  /** Pins an entry of any type. For a link, the link itself is pinned. */
  entrySync(entry: string): Pinned {
    const name = `${this.name}/${entry}`;
    try {
      return new Pinned(fs.openSync(this.pathOf(entry), pathOnly | O_NOFOLLOW), name);
    } catch (error) {
      throw Object.assign(error as Error, { path: name });
    }
  }

  entry(entry: string): Promise<Pinned> {
    return this.#pin(entry, 0);
  }

  /** Pins a subdirectory. @throws ENOTDIR for anything else, including a link to a directory. */
  folder(entry: string): Promise<Pinned> {
    return this.#pin(entry, O_DIRECTORY);
  }

  async #pin(entry: string, flags: number): Promise<Pinned> {
    const name = `${this.name}/${entry}`;
    try {
      return new Pinned(await open(this.pathOf(entry), pathOnly | O_NOFOLLOW | flags), name);
    } catch (error) {
      throw Object.assign(error as Error, { path: name });
    }
  }

  statusSync(): fs.Stats {
    return fs.fstatSync(this.#fd);
  }

  status(): Promise<fs.Stats> {
    return promisify(fs.fstat)(this.#fd);
  }

  /** The inode's current path, without links. Does not block on the file system. */
  realPath(): string {
    return fs.readlinkSync(this.path);
  }

  [Symbol.dispose](): void {
    fs.closeSync(this.#fd);
  }
}
