/**
 * An open file of MemoryDisk. It enforces the rules of O_DIRECT, so that a misaligned write fails
 * here like on a real disk.
 * @module
 */
import { assert } from "../../base/assert.ts";
import type { DiskFile, OpenOptions } from "../../base/ports.ts";
import { directAlignment } from "../disk/aligned.ts";
import { type MemoryInode, sectorBytes } from "./memory-inode.ts";
import type { MemoryPageCache } from "./memory-page-cache.ts";

/** An error like Node's own. */
export function diskError(code: string, path: string): NodeJS.ErrnoException {
  return Object.assign(new Error(`${code}: ${path}`), { code, path });
}

/** What a file needs from its MemoryDisk. */
interface Device {
  readonly incarnation: number;
  readonly room: number;
  readonly pageCache: MemoryPageCache | null;
  checkAlive(): void;
  access(kind: "read", path: string, position: number): void;
  step(
    operation: "write" | "sync" | "truncate",
    path: string,
    happen: () => void,
    lasting: () => void,
    failing?: () => void,
  ): void;
}

export class MemoryFile implements DiskFile {
  readonly path: string;
  readonly direct: boolean;
  readonly fd = -1;
  readonly #disk: Device;
  readonly #inode: MemoryInode;
  readonly #options: OpenOptions;
  readonly #incarnation: number;
  #open = true;

  constructor(disk: Device, path: string, inode: MemoryInode, options: OpenOptions) {
    this.path = path;
    this.direct = options.direct === true;
    this.#disk = disk;
    this.#inode = inode;
    this.#options = options;
    this.#incarnation = disk.incarnation;
  }

  #check(): void {
    assert(this.#open, "use of a closed file");
    this.#disk.checkAlive();
    if (this.#incarnation !== this.#disk.incarnation) throw diskError("EBADF", this.path);
  }

  #checkWritable(): void {
    this.#check();
    if (this.#options.mode === "read") throw diskError("EBADF", this.path);
  }

  #checkAligned(data: Uint8Array, position: number): void {
    if (!this.direct) return;
    const shared = data.buffer instanceof SharedArrayBuffer && data.buffer.growable;
    const offsets = [data.byteOffset, data.length, position];
    if (!shared || offsets.some((offset) => offset % directAlignment !== 0))
      throw diskError("EINVAL", this.path);
  }

  read(target: Uint8Array, position: number): number {
    this.#check();
    this.#checkAligned(target, position);
    this.#disk.access("read", this.path, position);
    this.#disk.pageCache?.read(this.path, position);
    return this.#inode.read(target, position);
  }

  readCached(target: Uint8Array, position: number): boolean {
    if (this.#disk.pageCache?.has(this.path, position) === false) return false;
    return this.read(target, position) === target.length;
  }

  loadAsync(position: number, length: number, done: (isWhole: boolean) => void): void {
    const read = (): void => {
      this.#check();
      this.#disk.access("read", this.path, position);
      if (position + length > this.#inode.length) throw diskError("EIO", this.path);
      this.#disk.pageCache?.add(this.path, position);
    };
    const start = (): void => this.#run(read, (error) => done(error === null));
    if (this.#disk.pageCache === null) setImmediate(start);
    else this.#disk.pageCache.fetch(start);
  }

  warm(): void {
    this.#check();
    assert(!this.direct, "direct reads pass the cache by");
  }

  write(data: Uint8Array, position: number): void {
    this.#checkWritable();
    this.#checkAligned(data, position);
    const growth = position + data.length - this.#inode.length;
    const room = this.#disk.room;
    if (growth > room) {
      this.#writeWhatFits(data, position, data.length - growth + room);
      throw diskError("ENOSPC", this.path);
    }
    this.#write(data, position);
  }

  /** A full disk writes some whole sectors before it returns an error. */
  #writeWhatFits(data: Uint8Array, position: number, bytes: number): void {
    const fitting = bytes - (bytes % sectorBytes);
    if (fitting > 0) this.#write(data.subarray(0, fitting), position);
  }

  #write(data: Uint8Array, position: number): void {
    const happen = () => this.#inode.write(data, position);
    const lasting = () => {
      if (this.#options.dsync === true) this.#inode.syncLatest();
    };
    this.#disk.step("write", this.path, happen, lasting);
  }

  writeAsync(data: Uint8Array, position: number, done: (error: Error | null) => void): void {
    this.#later(() => this.write(data, position), done);
  }

  sync(): void {
    this.#check();
    this.#disk.step(
      "sync",
      this.path,
      () => {},
      () => this.#inode.sync(),
      () => this.#inode.failSync(),
    );
  }

  syncAsync(done: (error: Error | null) => void): void {
    this.#later(() => this.sync(), done);
  }

  /** Runs the operation in order after the current callback, like a thread of the pool. */
  #later(happen: () => void, done: (error: Error | null) => void): void {
    this.#check();
    setImmediate(() => this.#run(happen, done));
  }

  #run(happen: () => void, done: (error: Error | null) => void): void {
    try {
      happen();
    } catch (error) {
      done(error as Error);
      return;
    }
    done(null);
  }

  truncate(bytes: number): void {
    this.#checkWritable();
    this.#disk.step(
      "truncate",
      this.path,
      () => this.#inode.truncate(bytes),
      () => {},
    );
  }

  size(): number {
    this.#check();
    return this.#inode.length;
  }

  close(): void {
    this.#open = false;
  }
}
