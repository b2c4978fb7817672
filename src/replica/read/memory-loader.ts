/**
 * Loads all records into memory, if they fit. A script can read any key, so each script runs twice
 * while some records are only on disk (../prepare/preload.ts). Each such script also loads a few
 * more records here, and once all are loaded, scripts run only once.
 * @module
 */
import { isStrongroomError } from "../../base/errors.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import { pageBit } from "../../state/keyspace/resident/entries.ts";
import { typePage } from "../../state/keyspace/resident/entry-types.ts";
import type { Store } from "../../storage/store/store.ts";
import { BackgroundFetch, wantAll } from "./background-fetch.ts";
import type { RecordLoader } from "./record-loader.ts";

/** Number of records that one call loads. */
const stepRecords = 16;
/** Loading stops above this share of the limit, before it evicts records that are in use. */
const shareMax = 0.75;
/** Number of calls to skip after a failure, before the next attempt. */
const pauseSteps = 100_000;

interface MemoryLoaderDeps {
  readonly databases: Databases;
  readonly store: Store;
  readonly source: RecordLoader;
  /** Limit of the resident set in bytes. */
  readonly bytesMax: () => number;
}

export class MemoryLoader {
  private readonly deps: MemoryLoaderDeps;
  private readonly fetch: BackgroundFetch;
  private cursor = 0n;
  private pause = 0;

  constructor(deps: MemoryLoaderDeps) {
    this.deps = deps;
    this.fetch = new BackgroundFetch(deps.store.fetcher);
  }

  /** Loads some more records. After the last one, the resident set holds `all`. */
  step(): void {
    if (this.fetch.isWaiting) return;
    if (this.pause > 0) {
      this.pause--;
      return;
    }
    const { store, databases, bytesMax } = this.deps;
    const { resident } = databases;
    if (this.cursor === 0n) resident.holds = "loading";
    const physicals: Buffer[] = [];
    const next = store.scanRecords(this.cursor, stepRecords, (each) =>
      physicals.push(Buffer.from(each)),
    );
    if (!this.fetch.isReady(() => wantAll(store, physicals))) return;
    this.cursor = next;
    const isLoaded = physicals.every((physical) => this.load(physical));
    const hasRoom = resident.holds === "loading" && resident.bytes <= bytesMax() * shareMax;
    if (!isLoaded || !hasRoom) this.giveUp();
    else if (this.cursor === 0n) resident.holds = "all";
  }

  private giveUp(): void {
    this.cursor = 0n;
    this.pause = pauseSteps;
    this.deps.databases.resident.holds = "some";
  }

  /** @returns false for a record that cannot be read. */
  private load(physical: Buffer): boolean {
    const { databases, source } = this.deps;
    try {
      const record = source.loadPhysical(physical, 0);
      if (record === null || !databases.isLive(record.keyspace)) return true;
      const keyspace = record.type === typePage ? record.keyspace | pageBit : record.keyspace;
      const name = Buffer.from(record.buffer.subarray(record.keyStart, record.valueStart));
      // Expired keys are also loaded, because a script's time may be earlier.
      databases.resident.lookup(keyspace >>> 0, name, 0, name.length, 0);
      return true;
    } catch (error) {
      if (!isStrongroomError(error)) throw error;
      return false;
    }
  }
}
