/**
 * A growing buffer for JSON text. Hazard: a path such as `$..*` multiplies a value, so a short
 * command can ask for terabytes. The builder therefore pays for its memory before it allocates it,
 * and stops at a maximum size.
 * @module
 */
import { assert } from "../../base/assert.ts";
import { type Budget, jsonPrice, price } from "../keyspace/budget.ts";
import { documentBytesMax, limitError } from "./limits.ts";

/** Up to this length, a JavaScript loop is faster than `Buffer.copy`. */
const loopBytesMax = 48;
/** Smaller buffers do not count as temporary memory, because they are collected quickly. */
const heldBytesMin = 64 * 1024;

/** Every method may throw OverBudget, or a CommandError with JSON_TOO_LARGE. */
export class TextBuilder {
  buffer: Buffer;
  /** May be lowered to take bytes back. */
  length = 0;
  readonly budget: Budget;
  private readonly bytesMax: number;

  constructor(budget: Budget, expectedBytes: number, bytesMax = documentBytesMax) {
    this.budget = budget;
    this.bytesMax = bytesMax;
    this.buffer = this.allocate(expectedBytes);
  }

  private allocate(wanted: number): Buffer {
    const bytes = Math.min(Math.ceil(wanted), this.bytesMax);
    this.budget.pay(price.visit + bytes * price.copiedByte);
    if (bytes >= heldBytesMin) this.budget.hold(bytes);
    return Buffer.allocUnsafe(bytes);
  }

  /** Makes room for `bytes` more bytes. It may replace `buffer`. */
  reserve(bytes: number): void {
    const needed = this.length + bytes;
    if (needed <= this.buffer.length) return;
    if (needed > this.bytesMax) throw limitError("JSON_TOO_LARGE");
    const larger = this.allocate(Math.max(needed + 64, 2 * this.buffer.length));
    this.buffer.copy(larger, 0, 0, this.length);
    this.buffer = larger;
  }

  /** Appends punctuation. The caller's other work covers the cost. */
  byte(byte: number): void {
    this.reserve(1);
    this.buffer[this.length++] = byte;
  }

  add(source: Buffer, start = 0, end = source.length): void {
    const bytes = end - start;
    // A short copy would leave uninitialized memory in the document.
    assert(start >= 0 && bytes >= 0 && end <= source.length, "a range outside its JSON text");
    this.budget.pay(jsonPrice.piece + bytes * price.copiedByte);
    this.reserve(bytes);
    const { buffer, length } = this;
    if (bytes > loopBytesMax) source.copy(buffer, length, start, end);
    else for (let n = 0; n < bytes; n++) buffer[length + n] = source[start + n];
    this.length += bytes;
  }

  /** Appends a short ASCII string, such as a number. */
  ascii(text: string): void {
    this.budget.pay(jsonPrice.piece + text.length * price.examinedByte);
    this.reserve(text.length);
    for (let n = 0; n < text.length; n++) this.buffer[this.length++] = text.charCodeAt(n);
  }

  /** The last byte. The builder must not be empty. */
  get last(): number {
    assert(this.length > 0, "an empty JSON text has no last byte");
    return this.buffer[this.length - 1];
  }

  /** A view of the text. */
  finish(): Buffer {
    return this.buffer.subarray(0, this.length);
  }
}
