/**
 * A disk for reading a directory that may come from an untrusted source. Below that directory it
 * follows no symbolic link, and opens only regular files. Other paths are treated as usual.
 * @module
 */
import { constants, openSync, readdirSync } from "node:fs";
import { relative, resolve } from "node:path";
import { assert } from "../../base/assert.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { DiskFile, FileLock, FileStatus, OpenOptions } from "../../base/ports.ts";
import { loadNative } from "../native/native.ts";
import { NodeDisk } from "./disk.ts";
import { lockFile } from "./lock.ts";
import { Pinned, typeOf } from "./pinned.ts";

const codeOf = (error: unknown): string => String(Object(error).code);

function refusal(pinned: Pinned): StrongroomError {
  const detail = `${JSON.stringify(pinned.name)} is ${typeOf(pinned.statusSync())}`;
  return new StrongroomError("VERIFY_UNSAFE_FILE", detail);
}

/**
 * Sockets are allowed, because a node may listen in its directory and a socket cannot be opened.
 */
function checkTree(folder: Pinned): void {
  for (const name of readdirSync(folder.path)) {
    try {
      using entry = folder.entrySync(name);
      const status = entry.statusSync();
      if (status.isDirectory()) checkTree(entry);
      else if (!status.isFile() && !status.isSocket()) throw refusal(entry);
    } catch (error) {
      // A running node deletes files, and only root can read `lost+found`.
      if (!["ENOENT", "EACCES"].includes(codeOf(error))) throw error;
    }
  }
}

/** Its methods can also throw VERIFY_UNSAFE_FILE. */
export class UntrustedDisk extends NodeDisk implements Disposable {
  readonly #root: Pinned;

  /**
   * @throws VERIFY_UNSAFE_FILE if the directory currently contains a link, a named pipe or a
   *   device.
   */
  constructor(directory: string) {
    super();
    this.#root = Pinned.rootSync(directory);
    try {
      checkTree(this.#root);
    } catch (error) {
      this.#root[Symbol.dispose]();
      throw error;
    }
  }

  /** The components of a path below the root, or null for any other path. */
  #partsOf(path: string): string[] | null {
    const parts = relative(resolve(this.#root.name), resolve(path)).split("/");
    return parts[0] === ".." ? null : parts.filter((part) => part !== "");
  }

  /** Calls `use` with a path that leads to the regular file or directory at `path`. */
  #pinned<T>(path: string, use: (safe: string) => T): T {
    const parts = this.#partsOf(path);
    if (parts === null) return use(path);
    using held = new DisposableStack();
    let at = this.#root;
    for (const part of parts) {
      at = held.use(at.entrySync(part));
      const status = at.statusSync();
      if (!status.isDirectory() && !status.isFile()) throw refusal(at);
    }
    try {
      return use(at.path);
    } catch (error) {
      throw Object(error).path === at.path ? Object.assign(error as Error, { path }) : error;
    }
  }

  override open(path: string, options: OpenOptions): DiskFile {
    assert(options.mode === "read", "attempted a write while verifying a directory");
    const file = this.#pinned(path, (safe) => super.open(safe, options));
    return Object.assign(file, { path });
  }

  override readFile(path: string): Buffer {
    return this.#pinned(path, (safe) => super.readFile(safe));
  }

  override list(directory: string): string[] {
    try {
      return this.#pinned(directory, (safe) => super.list(safe));
    } catch (error) {
      if (codeOf(error) === "ENOENT") return [];
      throw error;
    }
  }

  override status(path: string): FileStatus | null {
    const parts = this.#partsOf(path);
    if (parts === null) return super.status(path);
    const last = parts.pop() ?? ".";
    const parent = [this.#root.name, ...parts].join("/");
    try {
      return this.#pinned(parent, (safe) => super.status(`${safe}/${last}`));
    } catch (error) {
      if (codeOf(error) === "ENOENT") return null;
      throw error;
    }
  }

  override realPath(path: string): string {
    return this.#partsOf(path) === null ? super.realPath(path) : resolve(path);
  }

  /** @param path - Must be directly inside the directory. */
  override lock(path: string, mode?: "existing"): FileLock | null {
    const { O_CREAT, O_EXCL, O_NOFOLLOW } = constants;
    return lockFile(path, loadNative(), mode, (_, flags, fileMode) => {
      if ((flags & O_EXCL) !== 0) return openSync(path, flags, fileMode);
      return this.#pinned(path, (safe) => openSync(safe, flags & ~(O_CREAT | O_NOFOLLOW)));
    });
  }

  [Symbol.dispose](): void {
    this.#root[Symbol.dispose]();
  }
}
