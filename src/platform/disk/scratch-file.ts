/**
 * A file of a scratch disk. After a header, it consists of sectors of 4 KiB, each of which is
 * `initial counter (16) | contents`, with AES-256-CTR (NIST SP 800-38A). The last sector may be
 * short. A sector gets a new random counter whenever its key stream could otherwise be reused. The
 * contents carry their own authentication.
 * @module
 */
import type { DiskFile, Random } from "../../base/ports.ts";
import { type CounterMode, counterBytes } from "./counter-mode.ts";

const sectorBytes = 4096;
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
export function toSectors(
  cipher: CounterMode,
  random: Random,
  data: Uint8Array,
  first?: Buffer,
): Buffer {
  const stored = Buffer.alloc(storedBytes(data.length) - headerBytes);
  const counters = random.public(Math.ceil(data.length / payloadBytes) * counterBytes);
  first?.copy(counters);
  for (let n = 0; n * payloadBytes < data.length; n++) {
    const counter = counters.subarray(n * counterBytes, (n + 1) * counterBytes);
    const sector = stored.subarray(n * sectorBytes, (n + 1) * sectorBytes);
    sector.set(counter);
    sector.set(data.subarray(n * payloadBytes, (n + 1) * payloadBytes), counterBytes);
    cipher.apply(counter, 0, sector.subarray(counterBytes));
  }
  return stored;
}

/**
 * Decrypts consecutive sectors into `target`, except for the first `skipped` bytes of contents.
 * @returns the number of decrypted bytes.
 */
function decrypt(cipher: CounterMode, stored: Buffer, skipped: number, target: Uint8Array): number {
  let done = 0;
  for (let at = 0; at < stored.length; at += sectorBytes) {
    const offset = at === 0 ? skipped : 0;
    const part = stored.subarray(at + counterBytes + offset, at + sectorBytes);
    if (part.length === 0) break;
    target.set(part, done);
    const counter = stored.subarray(at, at + counterBytes);
    cipher.apply(counter, offset, target.subarray(done, done + part.length));
    done += part.length;
  }
  return done;
}

/** Decrypts consecutive sectors. */
export function fromSectors(cipher: CounterMode, stored: Buffer): Buffer {
  const contents = Buffer.alloc(contentBytes(headerBytes + stored.length));
  decrypt(cipher, stored, 0, contents);
  return contents;
}

/** Short reads share one buffer, because allocating it would cost as much as the read. */
const shared = Buffer.alloc(16 * sectorBytes);
const bufferOf = (length: number): Buffer =>
  length <= shared.length ? shared.subarray(0, length) : Buffer.alloc(length);

/** Other threads may read the file while it grows, but not while it is overwritten. */
export class ScratchFile implements DiskFile {
  readonly path: string;
  readonly direct = false;
  readonly fd = -1;
  readonly #file: DiskFile;
  readonly #cipher: CounterMode;
  readonly #random: Random;
  /** Where the last write ended, and the counter whose key stream is unused from there on. */
  #tail: { end: number; counter: Buffer } | null = null;

  /** Takes ownership of the cipher. */
  constructor(file: DiskFile, cipher: CounterMode, random: Random) {
    this.path = file.path;
    this.#file = file;
    this.#cipher = cipher;
    this.#random = random;
  }

  read(target: Uint8Array, position: number): number {
    const [start, length] = storedRange(position, target.length);
    const stored = bufferOf(length);
    const found = stored.subarray(0, this.#file.read(stored, start));
    return decrypt(this.#cipher, found, position % payloadBytes, target);
  }

  readCached(target: Uint8Array, position: number): boolean {
    const [start, length] = storedRange(position, target.length);
    const stored = bufferOf(length);
    if (!this.#file.readCached(stored, start)) return false;
    decrypt(this.#cipher, stored, position % payloadBytes, target);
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
    const stored = toSectors(this.#cipher, this.#random, contents, tail?.counter);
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
    this.#cipher[Symbol.dispose]();
    this.#file.close();
  }
}
