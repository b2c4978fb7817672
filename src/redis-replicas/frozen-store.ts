/**
 * Reads the keys of a store that no longer changes, without a log or a state machine. It has its
 * own index and a small cache, and never writes to the disk.
 * @module
 */

import { ByteWriter, equalBytes } from "../base/bytes.ts";
import { StrongroomError } from "../base/errors.ts";
import type { Keystore } from "../crypto/keystore.ts";
import { physicalBytes } from "../formats/codec/record.ts";
import { StorageKeyProvider } from "../replica/keystate/storage-keys.ts";
import type { NodeSystem } from "../replica/node-context.ts";
import { NodeKeyCatalog } from "../replica/records/key-catalog.ts";
import { RecordLoader } from "../replica/records/record-loader.ts";
import type { ScanPage } from "../state/keyspace/api.ts";
import { Databases } from "../state/keyspace/databases.ts";
import { ResidentSet } from "../state/keyspace/resident/resident.ts";
import { restoreRecord } from "../state/machine/records.ts";
import { openSegmentStore, type SegmentStore } from "../storage/store/segments/store.ts";

type FrozenSystem = Pick<NodeSystem, "disk" | "primitives" | "scheduler" | "random">;

/** The location and identity of a store. It can be sent to a worker thread. */
export interface FrozenPlace {
  readonly directory: string;
  readonly cluster: Uint8Array;
  readonly group: number;
  readonly indexKeyId: number;
  readonly featureLevel: number;
  /** The same checks apply as when the node opened its own store. */
  readonly requireSealed: boolean;
  readonly requireCutover: boolean;
  /** The commit that the files must contain, so that they cannot be swapped for older ones. */
  readonly logDigest: Uint8Array;
}

type CatalogParts = ConstructorParameters<typeof NodeKeyCatalog>[0];

const cacheBytes = 8 << 20;

/** The store reads and decrypts at most this many records together. */
const prefetchedRecords = 16;

/** Keeps the records that a scan reads for their names, because their values are needed next. */
class CachingCatalog extends NodeKeyCatalog {
  private readonly parts: CatalogParts;

  constructor(parts: CatalogParts) {
    super(parts);
    this.parts = parts;
  }

  /** May also return keys that have expired. */
  override scan(database: number, cursor: bigint, count: number): ScanPage {
    const { store, recordLoader } = this.parts;
    const { resident, ids } = this.data;
    const physicals = new ByteWriter(2 * count * physicalBytes);
    const add = (physical: Buffer) => physicals.bytes(physical.subarray(0, physicalBytes));
    const next = store.scan(ids[database], cursor, count, add);
    const all = physicals.view();
    const keys: Buffer[] = [];
    for (let n = 0, total = all.length / physicalBytes; n < total; n++) {
      const at = n * physicalBytes;
      if (n % prefetchedRecords === 0)
        store.prefetch(all.subarray(at), Math.min(prefetchedRecords, total - n));
      const record = recordLoader.loadPhysical(all, at);
      if (record === null) continue;
      keys.push(Buffer.from(record.buffer.subarray(record.keyStart, record.valueStart)));
      if (resident.bytes < cacheBytes) resident.adopt(record);
    }
    return { cursor: next, keys };
  }
}

export class FrozenStore {
  readonly databases: Databases;
  private readonly store: SegmentStore;
  private readonly keys: { dispose(): void };

  /** @throws STORE_*, FILE_*, FORMAT_*, CRYPTO_KEY_UNKNOWN. */
  constructor(system: FrozenSystem, keystore: Keystore, place: FrozenPlace) {
    const { disk, primitives, scheduler, random } = system;
    const { directory, group, requireSealed, requireCutover } = place;
    const store = openSegmentStore({
      disk,
      primitives,
      scheduler,
      random,
      directory,
      requireSealed,
      requireCutover,
      place: { cluster: Buffer.from(place.cluster), group },
      keys: new StorageKeyProvider(keystore, group, 0, requireSealed),
      compactor: { automatic: false },
    });
    if (!equalBytes(store.durable.logDigest, place.logDigest))
      throw new StrongroomError("REDIS_REPLICA_FAILED", "the snapshot's files were replaced");
    const keys = keystore.physicalKeys(place.indexKeyId, group);
    const recordLoader = new RecordLoader(store, keys, () => {});
    const catalog = new CachingCatalog({ store, recordLoader, keys });
    const resident = new ResidentSet(recordLoader, random.secret(4, "hash-seed").readInt32BE());
    resident.pages.keptBytesMax = cacheBytes;
    this.store = store;
    this.keys = keys;
    this.databases = new Databases(resident, catalog, keys.orderSeed(), place);
    catalog.attach(this.databases, { flushing: new Int32Array(0) });
    const state = { databases: this.databases, timeMs: 0, timeLogical: 0 };
    for (const { table, value } of store.controls()) restoreRecord(state, table, value);
    // The clock would be too late: the next entry may still see a key that has expired since.
    // This keyspace serves nothing else, so it never leaves the mode.
    this.databases.execution.enter("inspect", state.timeMs);
  }

  /** Runs a read at the time of the store's last entry. Earlier results become invalid. */
  readonly read = <T>(work: () => T): T => {
    const { databases } = this;
    const { resident } = databases;
    if (resident.bytes > cacheBytes) resident.evict(cacheBytes / 2, databases.ids);
    resident.budget.reset();
    databases.beginCommand(false);
    return work();
  };

  /** The numbers of the segments in which a read has failed. */
  get suspects(): number[] {
    return [...this.store.suspects];
  }

  async close(): Promise<void> {
    this.keys.dispose();
    await this.store.close();
  }
}
