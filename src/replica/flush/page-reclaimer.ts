/**
 * Deletes the pages of dropped collections in small steps, so that DEL of a large collection takes
 * no longer than DEL of a string. The deletions become durable with the next flushes. A restart
 * continues with the collections that the store still lists as dropped.
 * @module
 */
import type { Alarm } from "../../base/alarm.ts";
import { isStrongroomError } from "../../base/errors.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import { treesForm } from "../../state/keyspace/pages/page/layout.ts";
import { DroppedPages } from "../../state/keyspace/pages/reclaim.ts";
import type { DroppedCollection } from "../../state/keyspace/resident/dropped.ts";
import { ResidentPages } from "../../state/keyspace/resident/page-store.ts";
import type { LoadedRoot } from "../../state/keyspace/resident/ports.ts";
import { type DroppedRow, droppedRow } from "../../state/machine/records.ts";

/** Number of pages deleted in one step, which takes a few milliseconds. */
const pagesPerStep = 2000;
/** This is less than the average size of a new page. */
const pageBytesMin = 1024;

/** Reads the record of a key from the store. */
interface RootReader {
  loadPhysical(
    physical: Uint8Array,
    at: number,
  ): (LoadedRoot & { readonly keyspace: number }) | null;
}

/** See `BackgroundFetch.isReady`. */
export type IsReady = (look: () => void) => boolean;

export class PageReclaimer {
  private readonly databases: Databases;
  private readonly source: RootReader;
  private readonly alarm: Alarm;
  private readonly store: ResidentPages;
  /** The pages of the first collection in the queue. */
  private pages: DroppedPages | null = null;
  private current: DroppedCollection | null = null;
  private replacedRows: DroppedRow[] = [];
  /** The resident set's count at the last `keepUp`. */
  private dirtiedBytes = 0;

  constructor(databases: Databases, source: RootReader, alarm: Alarm) {
    this.databases = databases;
    this.source = source;
    this.alarm = alarm;
    this.store = new ResidentPages(databases.resident);
  }

  /** Records that the run being encoded replaces the collection under this physical key. */
  replaced(physical: Buffer, at: number): void {
    try {
      const record = this.source.loadPhysical(physical, at);
      if (record === null || record.buffer[record.valueStart] !== treesForm) return;
      const root = record.buffer.subarray(record.valueStart, record.valueEnd);
      const { dropped } = this.databases.resident;
      const collection = dropped.addReplaced(record.keyspace, root);
      this.replacedRows.push(droppedRow({ collection, finished: false }));
    } catch (error) {
      this.failed(error);
    }
  }

  /** Rows for the run that replaces the collections. */
  takeReplaced(): DroppedRow[] {
    const rows = this.replacedRows;
    this.replacedRows = [];
    return rows;
  }

  /** Rows that changed since the last call, for the next run. */
  takeChanged(): DroppedRow[] {
    return this.databases.resident.dropped.takeChanges().map(droppedRow);
  }

  /**
   * Deletes more pages than the log entries since the last call have created. Otherwise clients
   * that keep replacing long strings would fill the disk. Call after each entry.
   */
  keepUp(isReady: IsReady): void {
    const { resident } = this.databases;
    const bytes = resident.dirtiedBytes - this.dirtiedBytes;
    if (resident.dropped.waiting > 0) this.step(isReady, bytes / pageBytesMin);
    this.dirtiedBytes = resident.dirtiedBytes;
  }

  /**
   * Deletes the next pages. Must be called between two log entries. By default, it blocks on disk
   * reads.
   */
  step(isReady: IsReady = () => true, pages = pagesPerStep): void {
    const { execution } = this.databases;
    const outer = execution.enter("reclaim", execution.nowMs);
    try {
      this.deletePages(isReady, pages);
    } finally {
      execution.leave(outer);
    }
  }

  private deletePages(isReady: IsReady, pages: number): void {
    const { dropped } = this.databases.resident;
    for (let left = pages; left > 0; left--) {
      const { first: collection } = dropped;
      if (collection === undefined) return;
      const page = this.nextPage(collection, isReady);
      if (page === null) return;
      if (page === 0) dropped.finishFirst();
      else this.store.delete(page);
    }
  }

  /** Returns the collection's next page, 0 if there is none, or null if it is being fetched. */
  private nextPage(collection: DroppedCollection, isReady: IsReady) {
    const { keyspace, root } = collection;
    // FLUSHDB deletes the records of a whole keyspace.
    if (!this.databases.isLive(keyspace)) return 0;
    try {
      if (this.current !== collection) this.pages = new DroppedPages(this.store, keyspace, root);
      this.current = collection;
      const pages = this.pages as DroppedPages;
      return isReady(() => pages.descend()) ? pages.next() : null;
    } catch (error) {
      this.failed(error);
      return 0;
    }
  }

  /**
   * Pages below a corrupted page cannot be found. They remain on disk until the database is
   * flushed.
   */
  private failed(error: unknown): void {
    if (!isStrongroomError(error)) throw error;
    this.alarm("pages-lost", error, `a deleted collection still uses disk space: ${error.message}`);
  }
}
