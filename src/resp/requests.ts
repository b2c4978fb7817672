/**
 * Encodes commands that this process sends to another server: an array of bulk strings each.
 * @module
 */

export type Word = string | Uint8Array;

/** Text in a login is UTF-8, as in a password file and in every other client. */
export function authCommand(login: readonly Word[]): Word[] {
  return ["AUTH", ...login.map((word) => (typeof word === "string" ? Buffer.from(word) : word))];
}

const nothing = Buffer.alloc(0);
const firstBytes = 256;
/** Up to this length, a loop copies faster than a call into Node.js. */
const shortBytes = 64;
/** Space for `$`, a length and CRLF. */
const headBytes = 24;

/** Buffers commands until `take` is called. */
export class RequestWriter {
  private buffer: Buffer = nothing;
  /** Number of collected bytes. */
  length = 0;

  /** @param words - The name of the command and its arguments. Text is latin1. */
  add(words: readonly Word[]): void {
    this.head("*", words.length);
    for (const word of words) {
      this.head("$", word.length);
      this.reserve(word.length + 2);
      if (typeof word === "string") this.buffer.write(word, this.length, "latin1");
      else this.buffer.set(word, this.length);
      this.length += word.length;
      this.end();
    }
  }

  /** Adds a parsed command. Word `n` is `buffer[starts[n], ends[n])`. */
  addParsed(
    buffer: Buffer,
    starts: readonly number[],
    ends: readonly number[],
    count: number,
  ): void {
    this.head("*", count);
    for (let n = 0; n < count; n++) {
      const length = ends[n] - starts[n];
      this.head("$", length);
      this.reserve(length + 2);
      const { buffer: target, length: at } = this;
      const start = starts[n];
      if (length > shortBytes) buffer.copy(target, at, start, ends[n]);
      else for (let i = 0; i < length; i++) target[at + i] = buffer[start + i];
      this.length += length;
      this.end();
    }
  }

  /** Returns the buffered bytes and resets the buffer. The caller takes ownership of them. */
  take(): Buffer {
    const taken = this.buffer.subarray(0, this.length);
    this.buffer = nothing;
    this.length = 0;
    return taken;
  }

  private head(sign: string, count: number): void {
    this.reserve(headBytes);
    const digits = String(count);
    this.buffer[this.length++] = sign.charCodeAt(0);
    for (let n = 0; n < digits.length; n++) this.buffer[this.length++] = digits.charCodeAt(n);
    this.end();
  }

  private end(): void {
    this.buffer[this.length++] = 0x0d;
    this.buffer[this.length++] = 0x0a;
  }

  private reserve(bytes: number): void {
    const needed = this.length + bytes;
    if (needed <= this.buffer.length) return;
    const larger = Buffer.allocUnsafe(Math.max(needed, this.buffer.length * 2, firstBytes));
    if (this.length > 0) this.buffer.copy(larger, 0, 0, this.length);
    this.buffer = larger;
  }
}

/** Encodes a single command. */
export function encodeRequest(...words: Word[]): Buffer {
  const writer = new RequestWriter();
  writer.add(words);
  return writer.take();
}
