/**
 * Encodes requests in the wire format of Protocol Buffers. Unlike `toBinary` of the protobuf
 * package, it does not copy large byte strings, such as log entries.
 * Specification: https://protobuf.dev/programming-guides/encoding/.
 * @module
 */
import { ByteWriter } from "../../../../base/bytes.ts";

const wireType = { varint: 0, bytes: 2 } as const;
/** Byte strings above this size are sent from the caller's memory without a copy. */
const copiedBytesMax = 1024;

/** Encodes one message. A field that is 0 or empty is omitted, as the format recommends. */
export class MessageWriter {
  private readonly small = new ByteWriter(128);
  /** Byte strings that are not copied into `small`, each with the offset at which it belongs. */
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

  /** @param value - A non-negative safe integer. */
  integer(field: number, value: number): this {
    return value === 0 ? this : this.member(field, value);
  }

  /** Like `integer`, but for a member of a `oneof`, which is written even if it is 0. */
  member(field: number, value: number): this {
    this.varint((field << 3) | wireType.varint);
    this.varint(value);
    return this;
  }

  /** An unsigned 64-bit integer, such as a member id. */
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

  /** The encoded message as a list of chunks. */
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
