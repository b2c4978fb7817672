/**
 * The wire format of Protocol Buffers, as far as etcd's API needs it. Large byte strings are not
 * copied. Specification: https://protobuf.dev/programming-guides/encoding/.
 * @module
 */
import { ByteWriter } from "../../../../base/bytes.ts";
import { StrongroomError } from "../../../../base/errors.ts";

const wireType = { varint: 0, fixed64: 1, bytes: 2, fixed32: 5 } as const;
/** Longer byte strings are sent from the caller's memory. */
const copiedBytesMax = 1024;

/** Encodes one message. A field that is 0 or empty is left out, as the format recommends. */
export class MessageWriter {
  private readonly small = new ByteWriter(128);
  /** Byte strings that are not in `small`, each with its place there. */
  private readonly large: { readonly at: number; readonly data: Uint8Array }[] = [];
  private largeBytes = 0;

  get bytes(): number {
    return this.small.at + this.largeBytes;
  }

  private varint(value: number): void {
    let rest = value;
    while (rest >= 0x80) {
      this.small.u8((rest % 0x80) | 0x80);
      rest = Math.floor(rest / 0x80);
    }
    this.small.u8(rest);
  }

  /** @param value - A safe integer from 0 on. */
  integer(field: number, value: number): this {
    return value === 0 ? this : this.member(field, value);
  }

  /** As `integer`, for a member of a `oneof`: 0 is written, too. */
  member(field: number, value: number): this {
    this.varint((field << 3) | wireType.varint);
    this.varint(value);
    return this;
  }

  /** An unsigned integer of 64 bits, such as the id of a member. */
  wide(field: number, value: bigint): this {
    this.varint((field << 3) | wireType.varint);
    let rest = value;
    for (; rest >= 0x80n; rest >>= 7n) this.small.u8(Number(rest & 0x7fn) | 0x80);
    this.small.u8(Number(rest));
    return this;
  }

  data(field: number, value: Uint8Array): this {
    if (value.length === 0) return this;
    this.varint((field << 3) | wireType.bytes);
    this.varint(value.length);
    if (value.length <= copiedBytesMax) this.small.bytes(value);
    else this.attach(this.small.at, value);
    return this;
  }

  message(field: number, message: MessageWriter): this {
    this.varint((field << 3) | wireType.bytes);
    this.varint(message.bytes);
    const { at } = this.small;
    this.small.bytes(message.small.view());
    for (const one of message.large) this.attach(at + one.at, one.data);
    return this;
  }

  private attach(at: number, data: Uint8Array): void {
    this.large.push({ at, data });
    this.largeBytes += data.length;
  }

  /** The encoded message in parts. */
  finish(): Uint8Array[] {
    const small = this.small.view();
    const parts: Uint8Array[] = [];
    let from = 0;
    for (const { at, data } of this.large) {
      parts.push(small.subarray(from, at), data);
      from = at;
    }
    parts.push(small.subarray(from));
    return parts;
  }
}

/** Reads the fields of one message in sequence. */
export class MessageReader {
  /** Number of the current field. */
  field = 0;
  /** Its value if it is an integer. Above 2^53 it is rounded. */
  value = 0;
  private readonly buffer: Buffer;
  private readonly end: number;
  private at: number;
  private from = 0;
  private to = 0;

  constructor(buffer: Buffer, at = 0, end = buffer.length) {
    this.buffer = buffer;
    this.at = at;
    this.end = end;
  }

  /**
   * Goes to the next field. Returns false at the end of the message.
   * @throws FORMAT_TRUNCATED, FORMAT_RANGE.
   */
  next(): boolean {
    if (this.at === this.end) return false;
    const tag = this.varint();
    this.field = Math.floor(tag / 8);
    this.from = this.at;
    this.to = this.at;
    this.value = 0;
    switch (tag % 8) {
      case wireType.varint:
        this.value = this.varint();
        break;
      case wireType.bytes:
        this.skip(this.varint());
        break;
      case wireType.fixed64:
        this.skip(8);
        break;
      case wireType.fixed32:
        this.skip(4);
        break;
      default:
        throw new StrongroomError("FORMAT_RANGE", `wire type ${tag % 8}`);
    }
    return true;
  }

  private varint(): number {
    let value = 0;
    for (let factor = 1, n = 0; n < 10; n++, factor *= 0x80) {
      if (this.at === this.end) throw new StrongroomError("FORMAT_TRUNCATED", "an integer");
      const byte = this.buffer[this.at++];
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
    throw new StrongroomError("FORMAT_RANGE", "an integer with more than 10 bytes");
  }

  private skip(bytes: number): void {
    if (bytes > this.end - this.at)
      throw new StrongroomError("FORMAT_TRUNCATED", `field ${this.field}`);
    this.from = this.at;
    this.at += bytes;
    this.to = this.at;
  }

  /** The current field as an integer that must be exact. @throws FORMAT_RANGE. */
  get exact(): number {
    if (this.value > Number.MAX_SAFE_INTEGER)
      throw new StrongroomError("FORMAT_RANGE", "integer above 2^53");
    return this.value;
  }

  /** The current field as an unsigned integer of 64 bits. */
  get wide(): bigint {
    let value = 0n;
    for (let at = this.at - 1; at >= this.to; at--)
      value = (value << 7n) | BigInt(this.buffer[at] & 0x7f);
    return BigInt.asUintN(64, value);
  }

  /** The current field as bytes: a view, not a copy. */
  get data(): Buffer {
    return this.buffer.subarray(this.from, this.to);
  }

  get text(): string {
    return this.buffer.toString("utf8", this.from, this.to);
  }

  /** The current field as a message. */
  get message(): MessageReader {
    return new MessageReader(this.buffer, this.from, this.to);
  }
}
