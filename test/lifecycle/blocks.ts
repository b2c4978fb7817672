/**
 * The record of a walk's ballast. Keys are written and read in blocks that share a hash slot. Their
 * values follow from the block's number and version, so the record needs four bytes for each block.
 * @module
 */
import { createHash } from "node:crypto";
import { marker } from "./site.ts";

export const blockKeys = 100;

export const keysOf = (block: number): string[] =>
  Array.from({ length: blockKeys }, (_, n) => `${marker}:{${block}}:${n}`);

export class Blocks {
  /** The last acknowledged version of each block. */
  readonly versions: Uint32Array;
  private readonly valueBytes: number;
  /** Writes without a reply, which may take effect at any time. */
  private readonly unanswered = new Set<number>();
  private lastVersion = 0;

  constructor(count: number, valueBytes: number) {
    this.versions = new Uint32Array(count);
    this.valueBytes = valueBytes;
  }

  /** @returns the version of a write that is about to be sent. */
  begin(): number {
    this.unanswered.add(++this.lastVersion);
    return this.lastVersion;
  }

  end(block: number, version: number, isAcknowledged: boolean): void {
    this.unanswered.delete(version);
    if (isAcknowledged) this.versions[block] = version;
  }

  /** Each value begins with the version. The rest is pseudorandom, so it cannot be compressed. */
  valuesOf(block: number, version: number): string[] {
    const { valueBytes } = this;
    const hash = createHash("shake128", { outputLength: blockKeys * valueBytes });
    const bytes = hash.update(`${block}:${version}`).digest().toString("latin1");
    const prefix = `${version}:`;
    return Array.from(
      { length: blockKeys },
      (_, n) => prefix + bytes.slice(n * valueBytes + prefix.length, (n + 1) * valueBytes),
    );
  }

  /**
   * @param oldest - The block's acknowledged version when the read began.
   * @returns what is wrong with the result of the read, or null.
   */
  compare(block: number, oldest: number, found: readonly unknown[]): string | null {
    const version = Number.parseInt(String(found[0]), 10);
    const at = this.valuesOf(block, version).findIndex((value, n) => value !== found[n]);
    if (at >= 0) return `${keysOf(block)[at]} ${found[at] ? "has a wrong value" : "is lost"}`;
    const isCurrent = version >= oldest && version <= this.versions[block];
    if (isCurrent || this.unanswered.has(version)) return null;
    return `block ${block} has version ${version} instead of ${oldest}`;
  }
}
