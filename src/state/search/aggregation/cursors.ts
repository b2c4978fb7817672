/**
 * The open cursors of FT.AGGREGATE on one index. They exist only in this node's memory. Hazard: a
 * cursor holds values of documents, so only its user may read it, and it must not outlive an
 * erasure.
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import type { Pipeline } from "./pipeline.ts";

export interface CursorOptions {
  /** The number of rows per read. */
  readonly count: number;
  /** The cursor is closed if it is not read for this long. */
  readonly idleMs: number;
}

interface Cursor extends CursorOptions {
  readonly pipeline: Pipeline;
  /** The ACL user, or null for all users without restrictions. */
  readonly owner: string | null;
  /** The TIMEOUT of the aggregation, which applies to each read. */
  readonly timeoutMs: number | null;
  readonly bytes: number;
  /** In ms since 1970. */
  expiresAt: number;
}

/** Redis has the same limits. */
export const cursorsMax = 128;
export const cursorIdleMsMax = 300_000;

export class Cursors {
  bytes = 0;
  private readonly open = new Map<number, Cursor>();

  get size(): number {
    return this.open.size;
  }

  /**
   * @param newId - Returns an unpredictable positive integer.
   * @returns the cursor's id.
   * @throws CommandError if there are too many cursors.
   */
  add(cursor: Cursor, newId: () => number): number {
    if (this.open.size >= cursorsMax)
      throw new CommandError("Too many cursors allocated for index; close some with FT.CURSOR DEL");
    let id = newId();
    while (this.open.has(id)) id++;
    this.open.set(id, cursor);
    this.bytes += cursor.bytes;
    return id;
  }

  /** Another user's cursor is treated like one that does not exist. */
  find(id: number, owner: string | null, nowMs: number): Cursor | undefined {
    const cursor = this.open.get(id);
    return cursor?.owner === owner && cursor.expiresAt > nowMs ? cursor : undefined;
  }

  close(id: number): void {
    this.bytes -= this.open.get(id)?.bytes ?? 0;
    this.open.delete(id);
  }

  /** Closes the cursors that have expired at this time. Infinity closes all. */
  closeExpired(nowMs: number): void {
    for (const [id, { expiresAt }] of this.open) if (expiresAt <= nowMs) this.close(id);
  }
}
