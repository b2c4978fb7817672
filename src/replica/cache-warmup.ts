/**
 * Loads all records into the cache in the background, if they fit. A node whose cache is complete
 * needs no dry run for scripts and short writes (prepare/plan.ts), and no index lookup for a key
 * that does not exist. Without the warm-up, only a node that started empty would reach that state.
 * Hazard: a cache that is wrongly marked as complete hides keys. Any eviction or unreadable record
 * during the warm-up therefore leaves it marked as partial.
 * @module
 */
import { isStrongroomError } from "../base/errors.ts";
import { internalKeyspace } from "../state/keyspace/internal-database.ts";
import { physicalBytes } from "../state/keyspace/resident/entries.ts";
import { fullShare } from "./flush/flusher.ts";
import type { ReplicaParts } from "./parts.ts";
import { BackgroundFetch, wantAll } from "./read/background-fetch.ts";
import type { RecordLoader } from "./read/record-loader.ts";

/** Records that are fetched from the disk together. */
const fetchedRecords = 1024;
/** Records that are decrypted together; the store prefetches no more. */
const batchRecords = 16;
/** Milliseconds of loading after which clients get their turn. */
const sliceMs = 1;
/** Minimum time between warm-ups, which matters if the data is about as large as the cache. */
const intervalMs = 600_000;

type WarmupParts = Pick<
  ReplicaParts,
  "node" | "state" | "jobs" | "store" | "databases" | "flusher"
>;

export class CacheWarmup {
  private readonly replica: WarmupParts;
  private readonly source: RecordLoader;
  private readonly fetch: BackgroundFetch;
  private sliceEndMs = 0;
  private hasUnreadable = false;

  constructor(replica: WarmupParts, source: RecordLoader) {
    this.replica = replica;
    this.source = source;
    this.fetch = new BackgroundFetch(replica.store.fetcher);
  }

  /** Adds the job, which runs on the leader and on followers. */
  start(): void {
    const options = { everyMs: intervalMs, isDue: () => this.isDue };
    this.replica.jobs.whileServing("cache-warmup", options, (signal) => this.run(signal));
  }

  /** Above this size, the cache would begin to evict the records that clients use. */
  private get bytesMax(): number {
    return this.replica.flusher.residentMax * fullShare;
  }

  /** A record takes about as much memory in the cache as it takes space on disk. */
  private get isDue(): boolean {
    const { state, store, databases } = this.replica;
    if (databases.resident.holds === "all" || !state.isRunning) return false;
    const keyspaces = [internalKeyspace, ...databases.ids];
    return keyspaces.reduce((sum, id) => sum + store.bytesOf(id), 0) <= this.bytesMax;
  }

  private async run(signal: AbortSignal): Promise<void> {
    const { store, databases } = this.replica;
    const { resident } = databases;
    resident.holds = "loading";
    this.hasUnreadable = false;
    let isComplete = false;
    try {
      let cursor = 0n;
      do {
        const physicals: Buffer[] = [];
        cursor = store.scanRecords(cursor, fetchedRecords, (each) =>
          physicals.push(Buffer.from(each)),
        );
        if (!(await this.loadAll(physicals, signal))) return;
      } while (cursor !== 0n);
      isComplete = !this.hasUnreadable;
    } finally {
      if (resident.holds === "loading") resident.holds = isComplete ? "all" : "some";
    }
  }

  /** @returns false if the warm-up must end. */
  private async loadAll(physicals: readonly Buffer[], signal: AbortSignal): Promise<boolean> {
    const { node, state, store, databases } = this.replica;
    const { resident } = databases;
    await new Promise<void>((resolve) => {
      if (this.fetch.isReady(() => wantAll(store, physicals), resolve)) resolve();
    });
    for (let at = 0; at < physicals.length; at += batchRecords) {
      if (at === 0 || node.clock.monotonicMs() >= this.sliceEndMs) {
        await node.scheduler.yieldNow();
        this.sliceEndMs = node.clock.monotonicMs() + sliceMs;
      }
      if (signal.aborted || !state.isRunning) return false;
      if (resident.holds !== "loading" || resident.bytes > this.bytesMax) return false;
      this.loadBatch(Buffer.concat(physicals.slice(at, at + batchRecords)));
    }
    return !signal.aborted;
  }

  /** @param physicals - Physical keys, one after the other. */
  private loadBatch(physicals: Buffer): void {
    const { store, databases } = this.replica;
    store.prefetch(physicals, physicals.length / physicalBytes);
    for (let at = 0; at < physicals.length; at += physicalBytes)
      try {
        // Expired keys are loaded too, because the time of a log entry may be earlier.
        const record = this.source.loadPhysical(physicals, at);
        if (record !== null && databases.isLive(record.keyspace)) databases.resident.adopt(record);
      } catch (error) {
        if (!isStrongroomError(error)) throw error;
        this.hasUnreadable = true;
      }
  }
}
