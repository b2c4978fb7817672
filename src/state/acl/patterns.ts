/**
 * Key and channel patterns. Most are a prefix followed by a star. These are compared in place,
 * without creating a view of the key.
 * @module
 */
import { globMatches } from "../commands/glob.ts";
import { reads, readsAndWrites } from "./access.ts";

const special = /[*?[\]\\^]/;

export class NamePattern {
  /** One character per byte. */
  readonly text: string;
  private readonly bytes: Buffer;
  /** The bytes before a trailing star, or null for any other kind of pattern. */
  private readonly prefix: Buffer | null;

  constructor(text: string) {
    this.text = text;
    this.bytes = Buffer.from(text, "latin1");
    const isPrefix = text.endsWith("*") && !special.test(text.slice(0, -1));
    this.prefix = isPrefix ? this.bytes.subarray(0, -1) : null;
  }

  /**
   * True if the pattern is known to match every name that starts with `prefix`. That is the case
   * only for a literal followed by a star.
   */
  covers(prefix: string): boolean {
    return this.prefix !== null && prefix.startsWith(this.text.slice(0, -1));
  }

  /** True if the pattern matches the whole name `buffer[start, end)`. */
  matches(buffer: Buffer, start: number, end: number): boolean {
    const { prefix } = this;
    if (prefix === null) return globMatches(this.bytes, buffer.subarray(start, end));
    // As in Redis, a single star does not match an empty name.
    if (end - start < prefix.length || end === start) return false;
    for (let n = 0; n < prefix.length; n++) if (buffer[start + n] !== prefix[n]) return false;
    return true;
  }
}

export class KeyPattern extends NamePattern {
  /** `reads`, `writes` or both. */
  readonly allows: number;

  constructor(text: string, allows: number) {
    super(text);
    this.allows = allows;
  }

  /** The rule that adds the pattern: `~a*`, `%R~a*` or `%W~a*`. */
  get rule(): string {
    if (this.allows === readsAndWrites) return `~${this.text}`;
    return `%${this.allows === reads ? "R" : "W"}~${this.text}`;
  }
}
