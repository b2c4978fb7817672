/**
 * A disk for a temporary copy of a database. Hazard: such a copy contains wrapped data keys, so if
 * its process is killed, the KEK would open it long after an erasure or a retirement. Every file
 * below one directory is therefore encrypted again, under a key that is not stored with it.
 *
 * The header of a file is `salt (16) | key check (32) | zeros`, and the key of the file is derived
 * from the salt. See docs/design/backup.md#earlier-values.
 * @module
 */
import { createHmac } from "node:crypto";
import { resolve } from "node:path";
import { assert } from "../../base/assert.ts";
import { labels } from "../../base/labels.ts";
import type { Disk, DiskFile, FileStatus, OpenOptions, Random } from "../../base/ports.ts";
import { CounterMode } from "./counter-mode.ts";
import { readEach } from "./read-many.ts";
import { contentBytes, fromSectors, headerBytes, ScratchFile, toSectors } from "./scratch-file.ts";

const scratchKeyBytes = 32;
const saltBytes = 16;

/** What a worker thread needs in order to use the same files. */
export interface ScratchPlace {
  readonly directory: string;
  readonly key: Uint8Array;
}

function headerOf(file: DiskFile): Buffer {
  const header = Buffer.alloc(headerBytes);
  file.read(header, 0);
  return header;
}

/** Paths outside the directory are treated as usual. */
export class ScratchDisk implements Disk, Disposable {
  readonly place: ScratchPlace;
  readonly descriptorsMax: number;
  readonly #disk: Disk;
  readonly #random: Random;
  #isDisposed = false;

  /** Takes ownership of the key, and zeroes it on disposal. */
  constructor(disk: Disk, random: Random, { directory, key }: ScratchPlace) {
    this.place = { directory: resolve(directory), key };
    this.descriptorsMax = disk.descriptorsMax;
    this.#disk = disk;
    this.#random = random;
  }

  /** A disk whose files nobody can read once it has been disposed of, or its process has ended. */
  static ephemeral(disk: Disk, random: Random, directory: string): ScratchDisk {
    return new ScratchDisk(disk, random, {
      directory,
      key: random.secret(scratchKeyBytes, "scratch-key"),
    });
  }

  #covers(path: string): boolean {
    return resolve(path).startsWith(`${this.place.directory}/`);
  }

  #derive(use: "file" | "check", header: Buffer): Buffer {
    assert(!this.#isDisposed, "the scratch key has been zeroed");
    const hmac = createHmac("sha256", this.place.key).update(`${labels.scratchFile}${use}\0`);
    return hmac.update(header.subarray(0, saltBytes)).digest();
  }

  #headerFor(salt: Buffer): Buffer {
    return Buffer.concat([salt, this.#derive("check", salt)], headerBytes);
  }

  #newHeader(): Buffer {
    return this.#headerFor(this.#random.public(saltBytes));
  }

  #cipherOf(header: Buffer): CounterMode {
    return new CounterMode(this.#derive("file", header));
  }

  #stored(path: string, data: Uint8Array): Uint8Array {
    if (!this.#covers(path)) return data;
    const header = this.#newHeader();
    using cipher = this.#cipherOf(header);
    return Buffer.concat([header, toSectors(cipher, this.#random, data)]);
  }

  /** False for a file that was written under another key. */
  canRead(path: string): boolean {
    const file = this.#disk.open(path, { mode: "read" });
    try {
      const header = headerOf(file);
      return header.equals(this.#headerFor(header.subarray(0, saltBytes)));
    } finally {
      file.close();
    }
  }

  open(path: string, options: OpenOptions): DiskFile {
    if (!this.#covers(path)) return this.#disk.open(path, options);
    const file = this.#disk.open(path, { ...options, direct: false });
    try {
      if (options.mode !== "read" && file.size() === 0) file.write(this.#newHeader(), 0);
      return new ScratchFile(file, this.#cipherOf(headerOf(file)), this.#random);
    } catch (error) {
      file.close();
      throw error;
    }
  }

  status(path: string): FileStatus | null {
    const status = this.#disk.status(path);
    if (status?.kind !== "file" || !this.#covers(path)) return status;
    return { ...status, bytes: contentBytes(status.bytes) };
  }

  readFile(path: string): Buffer {
    const stored = this.#disk.readFile(path);
    if (!this.#covers(path)) return stored;
    using cipher = this.#cipherOf(stored);
    return fromSectors(cipher, stored.subarray(headerBytes));
  }

  replaceFile(path: string, data: Uint8Array): void {
    this.#disk.replaceFile(path, this.#stored(path, data));
  }

  async replaceFileAsync(path: string, data: Uint8Array): Promise<void> {
    await this.#disk.replaceFileAsync(path, this.#stored(path, data));
  }

  async appendAsync(path: string, data: Uint8Array, sync?: "sync"): Promise<void> {
    if (!this.#covers(path)) return this.#disk.appendAsync(path, data, sync);
    const file = this.open(path, { mode: this.status(path) === null ? "create" : "write" });
    try {
      file.write(data, file.size());
    } finally {
      file.close();
    }
  }

  async overwriteAsync(path: string, data: Uint8Array): Promise<void> {
    if (!this.#covers(path)) return this.#disk.overwriteAsync(path, data);
    const file = this.open(path, { mode: this.status(path) === null ? "create" : "write" });
    try {
      file.write(data, 0);
    } finally {
      file.close();
    }
  }

  readonly readMany = readEach;
  readonly map: Disk["map"] = () => null;
  readonly list: Disk["list"] = (path) => this.#disk.list(path);
  readonly realPath: Disk["realPath"] = (path) => this.#disk.realPath(path);
  readonly makeDirectory: Disk["makeDirectory"] = (path) => this.#disk.makeDirectory(path);
  readonly rename: Disk["rename"] = (from, to) => this.#disk.rename(from, to);
  readonly unlink: Disk["unlink"] = (path) => this.#disk.unlink(path);
  readonly removeDirectory: Disk["removeDirectory"] = (path) => this.#disk.removeDirectory(path);
  readonly unlinkInPieces: Disk["unlinkInPieces"] = (path) => this.#disk.unlinkInPieces(path);
  readonly link: Disk["link"] = (from, to) => this.#disk.link(from, to);
  readonly syncDirectory: Disk["syncDirectory"] = (path) => this.#disk.syncDirectory(path);
  readonly lock: Disk["lock"] = (path, mode) => this.#disk.lock(path, mode);
  readonly alignedBuffer: Disk["alignedBuffer"] = (bytes) => this.#disk.alignedBuffer(bytes);
  readonly releasePages: Disk["releasePages"] = (buffer) => this.#disk.releasePages(buffer);
  readonly freeBytes: Disk["freeBytes"] = (path) => this.#disk.freeBytes(path);
  readonly volumeBytes: Disk["volumeBytes"] = (path) => this.#disk.volumeBytes(path);

  [Symbol.dispose](): void {
    this.#isDisposed = true;
    this.place.key.fill(0);
  }
}
