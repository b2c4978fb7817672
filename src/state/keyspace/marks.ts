/**
 * Records which databases have ever had a time series with labels, or with links to other keys.
 * Only those need an index of labels, or a look at their values during an erasure. A mark is an
 * empty string in the internal database. It belongs to a keyspace, so it follows SWAPDB and ends
 * with FLUSHDB. It is written without being read, so no write has to load it first.
 * @module
 */
import { isStrongroomError } from "../../base/errors.ts";
import type { Database, Mark } from "./api.ts";
import { unreadable } from "./removal.ts";

const allMarks: readonly Mark[] = ["labels", "links"];
const empty = Buffer.alloc(0);
const keyOf = (mark: Mark, keyspaceId: number): Buffer => Buffer.from(`${mark} ${keyspaceId}`);

export class KeyspaceMarks {
  /** Grows whenever this node applies the first mark of labels for a keyspace, or removes one. */
  version = 0;
  private readonly internal: Database;
  private readonly labeled = new Set<number>();

  constructor(internal: Database) {
    this.internal = internal;
  }

  set(mark: Mark, keyspaceId: number): void {
    this.internal.setString(keyOf(mark, keyspaceId), empty);
    if (mark !== "labels" || this.labeled.has(keyspaceId)) return;
    this.labeled.add(keyspaceId);
    this.version++;
  }

  /** A corrupted mark counts as set. @throws STORE_RECORD_COLD */
  has(mark: Mark, keyspaceId: number): boolean {
    try {
      return this.internal.exists(keyOf(mark, keyspaceId));
    } catch (error) {
      if (isStrongroomError(error, ...unreadable)) return true;
      throw error;
    }
  }

  clear(keyspaceId: number): void {
    for (const mark of allMarks) if (this.internal.delete(keyOf(mark, keyspaceId))) this.version++;
    this.labeled.delete(keyspaceId);
  }
}
