/**
 * Checks all pages of a collection for a write whose dry run may not find the pages that it needs.
 * A dry run sees the data without the writes in flight, and without the earlier commands of its
 * transaction or script. Hazard: these can move the write to any page of the collection, and a
 * corrupted page that a logged write encounters cannot become an error reply.
 *
 * A collection with a corrupted page therefore accepts only writes whose dry run is exact. The
 * check keeps no page in memory, and takes a bounded share of the time. For a very large collection
 * it continues with later writes. See docs/design/data-path.md#dry-runs.
 * @module
 */
import { isStrongroomError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports.ts";
import { collectionOffset, nextPageOffset } from "../../state/keyspace/pages/root.ts";
import { ResidentPages } from "../../state/keyspace/resident/page-store.ts";
import type { ResidentSet } from "../../state/keyspace/resident/resident.ts";

/** The fraction of time spent on checks, and the maximum time that can be accumulated. */
const timeShare = 1 / 32;
const savedMsMax = 250;
/** A page can be corrupted at any time, so a collection is checked again, in short steps. */
const validMs = 60_000;
const stepMsMax = 2;
/** The number of pages that one fetch reads from the disk. */
const fetchedPages = 64;
/** The time that is charged for one fetch, in milliseconds. */
const fetchMs = 16;
const pagesPerLook = 16;
const collectionsMax = 10_000;

interface Progress {
  /** The next page. The check runs from the newest page downwards, and stops at a corrupted one. */
  page: number;
  isCorrupted: boolean;
  /** Monotonic time at which the last pass finished, or null during the first pass. */
  endedMs: number | null;
}

export class PageCheck {
  private readonly resident: ResidentSet;
  private readonly clock: Pick<Clock, "monotonicMs">;
  private readonly pages: ResidentPages;
  /** Keyed by collection id, which RENAME does not change. */
  private readonly progress = new Map<string, Progress>();
  private savedMs = savedMsMax;
  private lastMs = 0;

  constructor(resident: ResidentSet, clock: Pick<Clock, "monotonicMs">) {
    this.resident = resident;
    this.clock = clock;
    this.pages = new ResidentPages(resident);
  }

  /** The id of a collection. @param root - Entry of a key that has pages. */
  idOf(root: number): string {
    const { entries } = this.resident;
    const at = entries.valueAt(root) + collectionOffset;
    this.pages.select(entries.keyspace(root), entries.buffer(root), at);
    return this.pages.selected;
  }

  /**
   * Continues the check of a collection.
   * @throws StrongroomError if it has a page that cannot be read, or STORE_RECORD_COLD.
   */
  check(root: number): void {
    const beginMs = this.clock.monotonicMs();
    const progress = this.progressOf(root, beginMs);
    if (progress.page === 0) return;
    if (progress.isCorrupted) this.verify(progress);
    this.savedMs = Math.min(savedMsMax, this.savedMs + (beginMs - this.lastMs) * timeShare);
    this.lastMs = beginMs;
    const endMs =
      beginMs + Math.min(this.savedMs, progress.endedMs === null ? Infinity : stepMsMax);
    try {
      while (progress.page > 0 && this.clock.monotonicMs() < endMs)
        for (let n = 0; n < pagesPerLook && progress.page > 0; n++) this.verify(progress);
    } finally {
      this.savedMs -= this.clock.monotonicMs() - beginMs;
    }
    if (progress.page === 0) progress.endedMs = beginMs;
  }

  /** Also selects the collection. */
  private progressOf(root: number, nowMs: number): Progress {
    const id = this.idOf(root);
    const known = this.progress.get(id);
    if (known !== undefined && (known.page > 0 || nowMs < (known.endedMs ?? 0) + validMs))
      return known;
    const { entries } = this.resident;
    const page = entries.buffer(root).readUIntBE(entries.valueAt(root) + nextPageOffset, 6) - 1;
    const progress = { page, isCorrupted: false, endedMs: known?.endedMs ?? null };
    if (this.progress.size >= collectionsMax) this.progress.clear();
    this.progress.set(id, progress);
    return progress;
  }

  private verify(progress: Progress): void {
    try {
      this.pages.verify(progress.page);
    } catch (error) {
      if (isStrongroomError(error, "STORE_RECORD_COLD")) this.fetchBelow(progress.page);
      else progress.isCorrupted = true;
      throw error;
    }
    progress.isCorrupted = false;
    progress.page--;
  }

  /**
   * Makes the write wait for the next pages as well, because each miss is recorded for the fetch.
   */
  private fetchBelow(first: number): void {
    this.savedMs -= fetchMs;
    for (let page = first - 1; page > 0 && page > first - fetchedPages; page--)
      try {
        this.pages.verify(page);
      } catch {
        // The check reports a corrupted page when it reaches that page.
      }
  }
}
