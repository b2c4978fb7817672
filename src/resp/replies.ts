/**
 * Reads the RESP2 replies of another server. Hazard: a broken server could announce any length, so
 * lengths are limited, and nothing is allocated before the data is there.
 * @module
 */
import { type Value, ValueReply } from "./values.ts";

const lineBytesMax = 64 * 1024;
const bulkBytesMax = 512 * 1024 * 1024;
const itemsMax = 2 ** 24;

/**
 * Thrown if the other server does not speak RESP2. The message contains none of the server's data.
 */
export class ReplyFormatError extends Error {
  override readonly name = "ReplyFormatError";
}

function lengthOf(text: string, max: number): number {
  const length = /^(-1|\d{1,10})$/.test(text) ? Number(text) : Number.NaN;
  if (!(length <= max)) throw new ReplyFormatError("a reply has an invalid length");
  return length;
}

export class ReplyReader {
  private readonly values = new ValueReply(false);
  private rest: Buffer = Buffer.alloc(0);
  private parts: Buffer[] = [];
  private partBytes = 0;
  /** Number of bytes needed in `rest` and `parts` before parsing can continue. */
  private needed = 1;

  /** @throws ReplyFormatError. The connection can no longer be used. */
  feed(bytes: Buffer): void {
    this.parts.push(bytes);
    this.partBytes += bytes.length;
    if (this.rest.length + this.partBytes < this.needed) return;
    const all = this.rest.length === 0 && this.parts.length === 1;
    const data = all ? bytes : Buffer.concat([this.rest, ...this.parts]);
    this.parts = [];
    this.partBytes = 0;
    let at = 0;
    for (let next = this.one(data, at); next > 0; next = this.one(data, at)) at = next;
    this.rest = data.subarray(at);
  }

  /**
   * Removes and returns the oldest complete reply, or undefined if there is none. Error replies are
   * returned as values.
   */
  take(): Value | undefined {
    return this.values.complete === 0 ? undefined : this.values.take();
  }

  /** Reads one line or bulk string. @returns the position after it, or 0 if it is incomplete. */
  private one(data: Buffer, at: number): number {
    this.needed = data.length - at + 1;
    const end = data.indexOf("\r\n", at);
    if (end < 0 && data.length - at > lineBytesMax)
      throw new ReplyFormatError("a reply is not terminated");
    if (end < 0) return 0;
    const text = data.toString("latin1", at + 1, end);
    const { values } = this;
    switch (data[at]) {
      case 0x2b: // +
        values.simple(text);
        return end + 2;
      case 0x2d: // -
        values.error(text);
        return end + 2;
      case 0x3a: // :
        if (!/^-?\d{1,19}$/.test(text)) throw new ReplyFormatError("a reply is not an integer");
        values.integer(text.length < 16 ? Number(text) : BigInt(text));
        return end + 2;
      case 0x24: // $
        return this.bulk(data, at, end + 2, lengthOf(text, bulkBytesMax));
      case 0x2a: {
        // *
        const count = lengthOf(text, itemsMax);
        if (count < 0) values.nilArray();
        else values.array(count);
        return end + 2;
      }
      default:
        throw new ReplyFormatError("the other server does not speak the Redis protocol");
    }
  }

  private bulk(data: Buffer, at: number, start: number, length: number): number {
    if (length < 0) {
      this.values.nil();
      return start;
    }
    const end = start + length;
    if (data.length < end + 2) {
      this.needed = end + 2 - at;
      return 0;
    }
    this.values.bulk(data.subarray(start, end));
    return end + 2;
  }
}
