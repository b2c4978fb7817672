/**
 * Loads all records into the cache in the background, if they fit. A node whose cache is complete
 * needs no dry run for scripts and short writes (prepare/plan.ts), and no index lookup for a key
 * that does not exist. Without the warm-up, only a node that started empty would reach that state.
 * Hazard: a cache that is wrongly marked as complete hides keys. Any eviction or unreadable record
 * during the warm-up therefore leaves it marked as partial.
 * @module
 */
import { isStrongroomError } from "../base/errors.ts";
import { indexedRecordBytes } from "../formats/codec/record.ts";
import { internalKeyspace } from "../state/keyspace/internal-database.ts";
import { fullShare } from "./flush/flusher.ts";
import type { ReplicaParts } from "./parts.ts";
import { prefetchFrom } from "./records/background-fetch.ts";
import type { RecordLoader } from "./records/record-loader.ts";

/**
 * Number of records loaded before yielding to clients. Loading them takes less than a millisecond.
 */
const stepRecords = 128;
/** A step also ends after this many bytes. A compressed record may be far larger than on disk. */
const stepBytes = 1 << 20;
/**
 * Minimum interval between warm-ups. This matters if the data is about the same size as the cache.
 */
const intervalMs = 600_000;

type WarmupParts = Pick<
  ReplicaParts,
  "node" | "state" | "jobs" | "store" | "databases" | "flusher"
>;

export class CacheWarmup {
  private readonly replica: WarmupParts;
  private readonly recordLoader: RecordLoader;
  private hasUnreadable = false;

  constructor(replica: WarmupParts, recordLoader: RecordLoader) {
    this.replica = replica;
    this.recordLoader = recordLoader;
  }

  /** Adds the job, which runs on the leader and on followers. */
  start(): void {
    const options = { everyMs: intervalMs, isDue: () => this.isDue };
    this.replica.jobs.whileServing("cache-warmup", options, (signal) => this.run(signal));
  }

  /** Above this size, the cache would begin to evict the records that clients are using. */
  private get bytesMax(): number {
    return this.replica.flusher.residentMax * fullShare;
  }

  /** A record takes about as much memory in the cache as it takes space on disk. */
  private get isDue(): boolean {
    const { state, store, databases } = this.replica;
    if (databases.resident.holds === "all" || !state.isRunning) return false;
    const keyspaces = [internalKeyspace, ...databases.ids];
    const bytes = keyspaces.reduce((sum, id) => sum + store.bytesOf(id), 0);
    return bytes - store.indexRecords * indexedRecordBytes <= this.bytesMax;
  }

  private async run(signal: AbortSignal): Promise<void> {
    const { node, state, store, databases } = this.replica;
    const { resident } = databases;
    const mayContinue = (): boolean =>
      !signal.aborted &&
      state.isRunning &&
      resident.holds === "loading" &&
      resident.bytes <= this.bytesMax;
    resident.holds = "loading";
    this.hasUnreadable = false;
    let isComplete = false;
    try {
      let cursor = 0n;
      do {
        const physicals: Buffer[] = [];
        cursor = store.scanRecords(cursor, stepRecords, (each) =>
          physicals.push(Buffer.from(each)),
        );
        let rest = await this.loadOrFetch(physicals);
        do {
          await node.scheduler.yieldNow();
          if (!mayContinue()) return;
          rest = this.load(rest);
        } while (rest.length > 0);
      } while (cursor !== 0n);
      isComplete = !this.hasUnreadable;
    } finally {
      if (resident.holds === "loading") resident.holds = isComplete ? "all" : "some";
    }
  }

  /**
   * Loads one step of the records that are in the kernel's page cache, and has other threads read
   * the missing ones into it.
   * @returns the physical keys of the rest.
   */
  private loadOrFetch(physicals: readonly Buffer[]): Promise<Buffer[]> {
    const { store } = this.replica;
    const { fetcher } = store;
    return new Promise((resolve) => {
      let rest: Buffer[] = [];
      fetcher.begin();
      try {
        rest = this.load(physicals, (physical) => store.want(physical, 0));
        if (fetcher.missedBytes === 0) resolve(rest);
      } finally {
        fetcher.end(() => resolve(rest));
      }
    });
  }

  /**
   * @param postponed - Called for each record that does not fit into this step.
   * @returns the physical keys of those records, and of the ones that the fetcher has queued.
   */
  private load(physicals: readonly Buffer[], postponed?: (physical: Buffer) => void): Buffer[] {
    const { store, databases } = this.replica;
    const rest: Buffer[] = [];
    let bytes = 0;
    for (const [n, physical] of physicals.entries()) {
      if (bytes >= stepBytes) {
        postponed?.(physical);
        rest.push(physical);
        continue;
      }
      prefetchFrom(store, physicals, n);
      try {
        // Expired keys are loaded too, because the time of a log entry may be earlier.
        const record = this.recordLoader.loadPhysical(physical, 0);
        if (record === null) continue;
        bytes += record.valueEnd - record.keyStart;
        if (databases.isLive(record.keyspace)) databases.resident.adopt(record);
      } catch (error) {
        if (!isStrongroomError(error)) throw error;
        if (isStrongroomError(error, "STORE_RECORD_COLD")) rest.push(physical);
        else this.hasUnreadable = true;
      }
    }
    return rest;
  }
}
