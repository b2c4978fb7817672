/**
 * Keys that pending writes rename. Hazard: a later write to the new name needs pages that are still
 * stored under the old one, and a corrupted page must cause that write to be refused too.
 * @module
 */
import { asBuffer } from "../types/view.ts";

/** Writes that have been submitted but not yet applied. */
export interface Pending {
  readonly writes: number;
  /** Total number of writes submitted so far. */
  readonly written: number;
}

interface Renaming {
  /** The name under which the value is currently stored. */
  readonly present: Buffer;
  /** Sequence number of the write. */
  readonly write: number;
}

const namesMax = 1000;

/** Keys that differ only after this many bytes are treated as the same key. */
const nameBytesMax = 4096;

export const nameOf = (database: number, key: Uint8Array): string =>
  `${database} ${key.length} ${asBuffer(key).toString("latin1", 0, nameBytesMax)}`;

export class RenamedKeys {
  private readonly pending: Pending;
  /** Keyed by database and new name. */
  private readonly names = new Map<string, Renaming>();
  /** Sequence number of the last write that renames a key. */
  private last = 0;

  constructor(pending: Pending) {
    this.pending = pending;
  }

  /** Number of writes that were applied or answered. */
  private get done(): number {
    return this.pending.written - this.pending.writes;
  }

  /** True if no pending write renames a key. */
  get isEmpty(): boolean {
    if (this.names.size > 0 && this.last < this.done) this.names.clear();
    return this.names.size === 0;
  }

  /** The name under which a key's value is currently stored. */
  find(database: number, key: Uint8Array): Uint8Array {
    const found = this.isEmpty ? undefined : this.names.get(nameOf(database, key));
    return found === undefined || found.write < this.done ? key : found.present;
  }

  /** Call before the write is submitted. */
  note(database: number, from: Uint8Array, to: Uint8Array): void {
    const present = Buffer.from(this.find(database, from));
    if (this.names.size >= namesMax) this.names.clear();
    this.last = this.pending.written;
    this.names.set(nameOf(database, to), { present, write: this.last });
  }

  /** Call when a request is not submitted, because its renames will not take place. */
  forgetRequest(): void {
    if (this.last !== this.pending.written) return;
    for (const [name, { write }] of this.names) if (write === this.last) this.names.delete(name);
  }
}
