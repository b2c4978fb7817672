/**
 * Holds one complete reply. A command that a script calls writes its reply here, and Lua gets the
 * values only after the command has ended: a Lua error, such as running out of memory, must not
 * interrupt a command in the middle of its changes. The result of a script takes the same path,
 * because its client may only see a complete reply.
 * @module
 */
import { detachBuffer } from "../../base/bytes.ts";
import type { Reply } from "../../resp/reply.ts";

export const kind = {
  ok: 0,
  simple: 1,
  error: 2,
  integer: 3,
  bigInteger: 4,
  bulk: 5,
  nil: 6,
  nilArray: 7,
  array: 8,
  map: 9,
  set: 10,
  double: 11,
  decimal: 12,
  bool: 13,
  verbatim: 14,
  bigNumber: 15,
} as const;

/** A buffer larger than this is kept only for the duration of one reply. */
const bytesKeptMax = 1 << 20;
const valuesKeptMax = 10_000;
/** The interpreter's entire memory. */
export const tapeBytesMax = 128 << 20;
/** The memory that one value occupies in the arrays. */
const valueBytes = 32;
/** Shorter data is copied byte by byte, because a call into C++ costs more. */
const shortBytes = 128;

export class ReplyTape implements Reply {
  /** The script's protocol version, as selected by `redis.setresp`. */
  resp3 = false;
  /** Number of values. The arrays may hold stale values from earlier replies after them. */
  count = 0;
  /** Value n has the kind `kinds[n]`. */
  readonly kinds: number[] = [];
  /** An integer, a count, the index of a string in `texts`, or the start of bytes in `data`. */
  readonly numbers: number[] = [];
  /** End of the bytes of a bulk string. */
  readonly ends: number[] = [];
  readonly texts: string[] = [];
  private textCount = 0;
  private textLength = 0;
  data: Buffer = Buffer.allocUnsafeSlow(4096);
  dataEnd = 0;
  /** A longer reply would not fit into a script's memory, so the tape only tracks its size. */
  bytesMax = tapeBytesMax;

  /** The reply is incomplete. */
  get isTooLong(): boolean {
    return (
      this.dataEnd + this.textLength > this.bytesMax || this.count * valueBytes > this.bytesMax
    );
  }

  clear(): void {
    this.count = 0;
    this.textCount = this.textLength = 0;
    this.dataEnd = 0;
    if (this.data.length > bytesKeptMax) this.moveTo(4096, 0);
    if (this.kinds.length > valuesKeptMax)
      this.kinds.length = this.numbers.length = this.ends.length = this.texts.length = 0;
  }

  private add(code: number, number = 0, end = 0): void {
    const n = this.count++;
    if (n * valueBytes >= this.bytesMax) return;
    this.kinds[n] = code;
    this.numbers[n] = number;
    this.ends[n] = end;
  }

  private addText(code: number, text: string): void {
    this.add(code, this.textCount);
    this.textLength += text.length;
    this.texts[this.textCount++] = text;
  }

  /** Begins an aggregate whose size is not known yet. @returns its index, for `resize`. */
  open(code: number): number {
    this.add(code);
    return this.count - 1;
  }

  resize(place: number, count: number): void {
    this.numbers[place] = count;
  }

  ok(): void {
    this.add(kind.ok);
  }
  queued(): void {
    this.simple("QUEUED");
  }
  simple(text: string): void {
    this.addText(kind.simple, text);
  }
  error(text: string): void {
    this.addText(kind.error, text);
  }
  integer(n: number | bigint): void {
    if (typeof n === "number") this.add(kind.integer, n);
    else this.addText(kind.bigInteger, String(n));
  }
  bulk(data: Uint8Array): void {
    const start = this.room(data.length);
    if (!this.isTooLong) this.data.set(data, start);
    this.add(kind.bulk, start, this.dataEnd);
  }

  bulkFrom(buffer: Buffer, from: number, to: number): void {
    const length = to - from;
    const start = this.room(length);
    const { data } = this;
    if (this.isTooLong) return;
    if (length > shortBytes) buffer.copy(data, start, from, to);
    else for (let n = 0; n < length; n++) data[start + n] = buffer[from + n];
    this.add(kind.bulk, start, this.dataEnd);
  }

  private room(length: number): number {
    const start = this.dataEnd;
    this.dataEnd += length;
    if (this.dataEnd > this.data.length && !this.isTooLong) this.moveTo(this.dataEnd * 2, start);
    return start;
  }

  /**
   * Frees the old buffer immediately, because the garbage collector may take a long time to do so.
   */
  private moveTo(bytes: number, keptBytes: number): void {
    const old = this.data;
    this.data = Buffer.allocUnsafeSlow(bytes);
    old.copy(this.data, 0, 0, keptBytes);
    detachBuffer(old);
  }

  bulkOf(pieces: readonly Buffer[]): void {
    const start = this.room(pieces.reduce((sum, { length }) => sum + length, 0));
    let at = start;
    if (!this.isTooLong) for (const piece of pieces) at += piece.copy(this.data, at);
    this.add(kind.bulk, start, this.dataEnd);
  }
  bulkText(text: string): void {
    const { length } = text;
    const start = this.dataEnd;
    if (length > shortBytes || start + length > this.data.length) {
      this.bulk(Buffer.from(text));
      return;
    }
    let all = 0;
    for (let n = 0; n < length; n++) {
      const code = text.charCodeAt(n);
      all |= code;
      this.data[start + n] = code;
    }
    // Non-ASCII characters take several bytes.
    if (all > 127) {
      this.bulk(Buffer.from(text));
      return;
    }
    this.dataEnd += length;
    this.add(kind.bulk, start, this.dataEnd);
  }
  nil(): void {
    this.add(kind.nil);
  }
  nilArray(): void {
    this.add(kind.nilArray);
  }
  array(count: number): void {
    this.add(kind.array, count);
  }
  map(pairs: number): void {
    this.add(kind.map, pairs);
  }
  set(count: number): void {
    this.add(kind.set, count);
  }
  /** No data command sends attributes or push messages. */
  attribute(pairs: number): void {
    this.map(pairs);
  }
  push(count: number): void {
    this.array(count);
  }
  unmuted(write: (reply: Reply) => void): void {
    write(this);
  }
  double(n: number): void {
    this.add(kind.double, n);
  }
  decimal(text: string): void {
    this.addText(kind.decimal, text);
  }
  bool(b: boolean): void {
    this.add(kind.bool, b ? 1 : 0);
  }
  verbatim(format: string, text: string): void {
    this.addText(kind.verbatim, format + text);
  }
  bigNumber(text: string): void {
    this.addText(kind.bigNumber, text);
  }

  /** The error text if the reply is an error, otherwise null. */
  get firstError(): string | null {
    return this.count > 0 && this.kinds[0] === kind.error ? this.texts[this.numbers[0]] : null;
  }

  /** Writes the recorded reply to `reply`. */
  replay(reply: Reply): void {
    for (let n = 0; n < this.count; n++) this.replayValue(n, reply);
  }

  private replayValue(n: number, reply: Reply): void {
    const number = this.numbers[n];
    const text = (): string => this.texts[number];
    switch (this.kinds[n]) {
      case kind.ok:
        reply.ok();
        break;
      case kind.simple:
        reply.simple(text());
        break;
      case kind.error:
        reply.error(text());
        break;
      case kind.integer:
        reply.integer(number);
        break;
      case kind.bigInteger:
        reply.integer(BigInt(text()));
        break;
      case kind.bulk:
        reply.bulkFrom(this.data, number, this.ends[n]);
        break;
      case kind.nil:
        reply.nil();
        break;
      case kind.double:
        reply.double(number);
        break;
      case kind.bool:
        reply.bool(number === 1);
        break;
      case kind.verbatim:
        reply.verbatim(text().slice(0, 3), text().slice(3));
        break;
      case kind.bigNumber:
        reply.bigNumber(text());
        break;
      case kind.map:
        reply.map(number);
        break;
      case kind.set:
        reply.set(number);
        break;
      default:
        reply.array(number);
        break;
    }
  }
}
