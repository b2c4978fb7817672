/**
 * Keeps the disk reads of the node's own work off the main thread. The work first looks at its
 * records, and is deferred while other threads fetch them. See docs/design/data-path.md#cold-reads.
 * @module
 */
import { isStrongroomError } from "../../base/errors.ts";
import type { Fetcher, Store } from "../../storage/store/store.ts";

/** Maximum number of fetches before the work runs regardless. A tree needs one per level. */
const roundsMax = 8;

/** Returns a `look` callback that reads the records with these physical keys. */
export function wantAll(store: Store, physicals: readonly Buffer[]): void {
  for (const physical of physicals) store.want(physical, 0);
}

/** The store reads and decrypts at most this many records together. */
const prefetchedRecords = 16;

/** Call before reading each record of a list, so that the store handles them in batches. */
export function prefetchFrom(store: Store, physicals: readonly Buffer[], n: number): void {
  if (n % prefetchedRecords !== 0) return;
  const next = physicals.slice(n, n + prefetchedRecords);
  store.prefetch(Buffer.concat(next), next.length);
}

export class BackgroundFetch {
  isWaiting = false;
  private rounds = 0;
  private readonly fetcher: Fetcher;

  constructor(fetcher: Fetcher) {
    this.fetcher = fetcher;
  }

  /**
   * @param look - Reads or requests the records without changing anything. Errors are left for the
   *   work to report.
   * @param resume - Called in a later tick if this call has begun a fetch.
   * @returns true if the work may run now. Otherwise the caller must try again later.
   */
  isReady(look: () => void, resume: () => void = () => {}): boolean {
    const { fetcher } = this;
    if (this.isWaiting) return false;
    if (this.rounds < roundsMax) {
      fetcher.begin();
      try {
        look();
      } catch (error) {
        if (!isStrongroomError(error)) throw error;
      } finally {
        this.isWaiting = fetcher.missedBytes > 0;
        fetcher.end((isWhole) => {
          this.rounds = isWhole ? this.rounds + 1 : roundsMax;
          this.isWaiting = false;
          resume();
        });
      }
    }
    if (!this.isWaiting) this.rounds = 0;
    return !this.isWaiting;
  }
}
