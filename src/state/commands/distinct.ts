/**
 * A set of byte strings, for members and fields that must be distinct.
 * @module
 */

/** Longer ones are compared as bytes, because the length of a JavaScript string is limited. */
const textBytesMax = 2 ** 20;

export class DistinctBytes {
  private readonly texts = new Set<string>();
  private readonly long: Buffer[] = [];

  has(bytes: Buffer): boolean {
    if (bytes.length > textBytesMax) return this.long.some((other) => other.equals(bytes));
    return this.texts.has(bytes.toString("latin1"));
  }

  /** @returns whether they are new. */
  add(bytes: Buffer): boolean {
    if (bytes.length > textBytesMax) return !this.has(bytes) && this.long.push(bytes) > 0;
    const before = this.texts.size;
    return this.texts.add(bytes.toString("latin1")).size > before;
  }
}
