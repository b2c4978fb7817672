/**
 * Remembers the sizes of the values that writes created during their dry runs. The databases do not
 * show them, but a later COPY or SUNIONSTORE of the same transaction will find them. Hazard: three
 * short commands could otherwise pass the estimate, and change gigabytes.
 * @module
 */
import { ValueSize } from "../budget.ts";
import { PendingRemovals } from "./pending-removals.ts";
import type { Pending } from "./renamed.ts";

const namesMax = 10_000;

/** The part of a value that the keyspace does not have yet. */
class Carried extends ValueSize {
  /** True if the current value is to be ignored. */
  isReplaced = false;
  /** Sequence number of the last write that changed it. */
  write = 0;
}

export class DryRunChanges {
  /**
   * True if the command has declared the size of a new value, in which case its changes are not
   * counted.
   */
  replaces = false;
  /** True if the command has added an element, or has made a value outside its page longer. */
  grows = false;
  /** True while `grows` must be exact, which costs further lookups. */
  checksGrowth = false;
  /** The largest of the carried values that the command has looked up. */
  read: ValueSize | null = null;
  /** The lengths with which strings and roots were counted in this request, by name. */
  readonly rewritten = new Map<string, number>();
  /**
   * The JSON documents that this request has written, by name. The cost of an edit depends on the
   * whole text, so the request's later commands run on these.
   */
  readonly documents = new Map<string, Buffer>();
  /** The same for the heads of blobs without a body, which determine the rows that are written. */
  readonly heads = new Map<string, { readonly kind: number; readonly head: Buffer }>();
  /** The offsets of the chunks that were counted in this request, by the name of their string. */
  private readonly chunks = new Map<string, Set<number>>();
  readonly pendingRemovals: PendingRemovals;
  private readonly carried = new Map<string, Carried>();
  private readonly pending: Pending;
  /** Sequence number of the last write that changed a value. */
  private last = -1;

  constructor(pending: Pending) {
    this.pending = pending;
    this.pendingRemovals = new PendingRemovals(pending);
  }

  beginRequest(): void {
    const { carried, rewritten } = this;
    if (rewritten.size > 0) rewritten.clear();
    if (this.chunks.size > 0) this.chunks.clear();
    if (carried.size > namesMax || (carried.size > 0 && this.pending.writes === 0)) carried.clear();
  }

  endRequest(): void {
    if (this.documents.size > 0) this.documents.clear();
    if (this.heads.size > 0) this.heads.clear();
  }

  beginCommand(): void {
    this.replaces = false;
    this.grows = false;
    this.read = null;
  }

  /** Call when a request is not submitted, because its values will not exist. */
  forgetRequest(): void {
    this.pendingRemovals.forgetRequest();
    if (this.last !== this.pending.written) return;
    for (const [name, { write }] of this.carried)
      if (write === this.last) this.carried.delete(name);
    this.last = -1;
  }

  /** Null if no pending write has changed the value. */
  find(name: string): Carried | null {
    const found = this.carried.get(name);
    const { writes, written } = this.pending;
    return found === undefined || found.write < written - writes ? null : found;
  }

  /** Records that the command reads a value. */
  reads(name: string): void {
    const found = this.find(name);
    if (found !== null && found.bytes > (this.read?.bytes ?? 0)) this.read = found;
  }

  /** The part to which a command adds elements. */
  growing(name: string): Carried {
    const found = this.find(name) ?? new Carried();
    found.write = this.last = this.pending.written;
    this.carried.set(name, found);
    return found;
  }

  replace(name: string, { units, bytes }: ValueSize): void {
    Object.assign(this.growing(name), { units, bytes, isReplaced: true });
    // A value that was truncated is charged again when it grows.
    this.rewritten.set(name, bytes);
    this.chunks.delete(name);
    this.documents.delete(name);
    this.heads.delete(name);
  }

  chunksOf(name: string): Set<number> {
    return this.chunks.getOrInsertComputed(name, () => new Set());
  }
}
