/**
 * Makes byte strings usable as keys of a Map or a Set. Hazard: V8 hashes only the length of a
 * string of more than 16,383 characters, so many long strings in one Map take quadratic time.
 * String length is also limited.
 * @module
 */
import { shortNameBytesMax as partBytesMax } from "../../base/long-names.ts";

export class ByteNames {
  /**
   * Ids for the prefixes of long byte strings, keyed by the previous prefix's id and the next
   * chunk.
   */
  private parts: Map<string, number> | null = null;

  /** A short string that uniquely identifies the bytes `buffer[start, end)`. */
  of(buffer: Buffer, start = 0, end = buffer.length): string {
    if (end - start <= partBytesMax) return buffer.toString("latin1", start, end);
    this.parts ??= new Map();
    const { parts } = this;
    let number = -1;
    for (let at = start; at < end; at += partBytesMax) {
      const part = `${number} ${buffer.toString("latin1", at, Math.min(end, at + partBytesMax))}`;
      number = parts.get(part) ?? parts.size;
      parts.set(part, number);
    }
    // This character cannot occur in a byte string.
    return `\u0100${number}`;
  }
}

/** A set of byte strings, for members and fields that must be distinct. */
export class DistinctBytes {
  private readonly names = new ByteNames();
  private readonly texts = new Set<string>();

  has(bytes: Buffer): boolean {
    return this.texts.has(this.names.of(bytes));
  }

  /** @returns whether they are new. */
  add(bytes: Buffer): boolean {
    const before = this.texts.size;
    return this.texts.add(this.names.of(bytes)).size > before;
  }
}
