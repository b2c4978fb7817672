/**
 * A file of a scratch disk. After a header, it consists of sectors of 4 KiB, each of which is
 * `initial counter (16) | contents`, with AES-256-CTR (NIST SP 800-38A). The last sector may be
 * short. A sector gets a new random counter whenever its key stream could otherwise be reused. The
 * contents carry their own authentication.
 * @module
 */
import { createCipheriv } from "node:crypto";
import type { DiskFile, Random } from "../../base/ports.ts";

const sectorBytes = 4096;
const counterBytes = 16;
const payloadBytes = sectorBytes - counterBytes;
/** A whole sector, so that sectors coincide with pages, and a kill cannot tear them. */
export const headerBytes = sectorBytes;

/** The length of a file with that many bytes of contents. */
const storedBytes = (bytes: number): number =>
  headerBytes + bytes + Math.ceil(bytes / payloadBytes) * counterBytes;

/** The length of the contents of a file that has `stored` bytes on the disk. */
export function contentBytes(stored: number): number {
  const body = Math.max(0, stored - headerBytes);
  const last = Math.max(0, (body % sectorBytes) - counterBytes);
  return Math.floor(body / sectorBytes) * payloadBytes + last;
}

const sectorStart = (position: number): number => position - (position % payloadBytes);

/** The position and the length of the stored bytes from which a range can be decrypted. */
function storedRange(position: number, length: number): [number, number] {
  const start = storedBytes(sectorStart(position));
  return [start, storedBytes(position + length) - start];
}

/** Encrypts contents into sectors. Their counters are random, unless `first` gives the first. */
export function toSectors(key: Buffer, random: Random, data: Uint8Array, first?: Buffer): Buffer {
  const parts: Buffer[] = [];
  const counters = random.public(Math.ceil(data.length / payloadBytes) * counterBytes);
  first?.copy(counters);
  for (let at = 0; at < data.length; at += payloadBytes) {
    const counterAt = (at / payloadBytes) * counterBytes;
    const counter = counters.subarray(counterAt, counterAt + counterBytes);
    const cipher = createCipheriv("aes-256-ctr", key, counter);
    parts.push(counter, cipher.update(data.subarray(at, at + payloadBytes)));
  }
  return Buffer.concat(parts);
}

/** Decrypts consecutive sectors. */
export function fromSectors(key: Buffer, stored: Buffer): Buffer {
  const parts: Buffer[] = [];
  for (let at = 0; at + counterBytes < stored.length; at += sectorBytes) {
    const cipher = createCipheriv("aes-256-ctr", key, stored.subarray(at, at + counterBytes));
    parts.push(cipher.update(stored.subarray(at + counterBytes, at + sectorBytes)));
  }
  return Buffer.concat(parts);
}

/** Other threads may read the file while it grows, but not while it is overwritten. */
export class ScratchFile implements DiskFile {
  readonly path: string;
  readonly direct = false;
  readonly fd = -1;
  readonly #file: DiskFile;
  readonly #key: Buffer;
  readonly #random: Random;
  /** Where the last write ended, and the counter whose key stream is unused from there on. */
  #tail: { end: number; counter: Buffer } | null = null;

  /** Takes ownership of the key. */
  constructor(file: DiskFile, key: Buffer, random: Random) {
    this.path = file.path;
    this.#file = file;
    this.#key = key;
    this.#random = random;
  }

  #decryptInto(target: Uint8Array, position: number, stored: Buffer): number {
    const contents = fromSectors(this.#key, stored).subarray(position % payloadBytes);
    target.set(contents);
    return contents.length;
  }

  read(target: Uint8Array, position: number): number {
    const [start, length] = storedRange(position, target.length);
    const stored = Buffer.alloc(length);
    return this.#decryptInto(target, position, stored.subarray(0, this.#file.read(stored, start)));
  }

  readCached(target: Uint8Array, position: number): boolean {
    const [start, length] = storedRange(position, target.length);
    const stored = Buffer.alloc(length);
    if (!this.#file.readCached(stored, start)) return false;
    this.#decryptInto(target, position, stored);
    return true;
  }

  loadAsync(position: number, length: number, done: (isWhole: boolean) => void): void {
    this.#file.loadAsync(...storedRange(position, length), done);
  }

  warm(position: number, length: number): void {
    this.#file.warm(...storedRange(position, length));
  }

  /** Rewrites every sector that the data touches. A hole is written as zeros. */
  write(data: Uint8Array, position: number): void {
    const size = this.size();
    const dataEnd = position + data.length;
    const changedFrom = Math.min(position, size);
    const start = sectorStart(changedFrom);
    const end = Math.max(dataEnd, Math.min(size, sectorStart(dataEnd + payloadBytes - 1)));
    const contents = Buffer.alloc(end - start);
    if (start < changedFrom) this.read(contents.subarray(0, changedFrom - start), start);
    if (dataEnd < end) this.read(contents.subarray(dataEnd - start), dataEnd);
    contents.set(data, position - start);
    const tail = start < changedFrom && this.#tail?.end === changedFrom ? this.#tail : null;
    const stored = toSectors(this.#key, this.#random, contents, tail?.counter);
    const last = stored.length - (stored.length % sectorBytes);
    this.#tail = { end, counter: Buffer.from(stored.subarray(last, last + counterBytes)) };
    this.#file.write(stored, storedBytes(start));
  }

  /** Writes at once, because concurrent writes and reads could share a sector. */
  writeAsync(data: Uint8Array, position: number, done: (error: Error | null) => void): void {
    try {
      this.write(data, position);
      setImmediate(done, null);
    } catch (error) {
      setImmediate(done, error as Error);
    }
  }

  sync(): void {
    this.#file.sync();
  }

  syncAsync(done: (error: Error | null) => void): void {
    this.#file.syncAsync(done);
  }

  truncate(bytes: number): void {
    if (bytes > this.size()) this.write(Buffer.alloc(0), bytes);
    else this.#file.truncate(storedBytes(bytes));
  }

  size(): number {
    return contentBytes(this.#file.size());
  }

  close(): void {
    this.#key.fill(0);
    this.#file.close();
  }
}
