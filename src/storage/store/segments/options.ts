/**
 * Options of the segment store.
 * @module
 */
import type { Disk, Random, Scheduler } from "../../../base/ports.ts";
import type { SealedPlace } from "../../../formats/sealed/place.ts";
import type { Primitives } from "../../../platform/crypto/primitives.ts";
import type { StorageKeys } from "../store.ts";
import type { CompactorOptions } from "./compaction/compactor-options.ts";
import type { JobExecutor } from "./worker/jobs.ts";

export interface SegmentStoreOptions {
  readonly disk: Disk;
  /** Created if missing. The caller must hold the lock of the node's directory. */
  readonly directory: string;
  readonly place: SealedPlace;
  readonly primitives: Primitives;
  readonly keys: StorageKeys;
  readonly scheduler: Scheduler;
  readonly random: Random;
  /**
   * Executors for the jobs of the flusher and the compactor. They default to this thread, and are
   * closed with the store.
   */
  readonly executor?: JobExecutor;
  readonly compactExecutor?: JobExecutor;
  /** Maximum size of a segment. A run that is larger gets its own segment. */
  readonly segmentBytes?: number;
  /** Maximum number of records sealed with one subkey. Tests lower it. */
  readonly sealsMax?: number;
  /** Compress the puts that are marked as compressible. */
  readonly compress?: boolean;
  /** Refuse unencrypted segments and a manifest without a MAC. */
  readonly requireSealed?: boolean;
  /** Refuse a manifest that was written before `cutover`. */
  readonly requireCutover?: boolean;
  /** Memory of the machine or container. Needed to read evicted segments back into the cache. */
  readonly memoryBytes?: number;
  /** Initial size of a run's memory. */
  readonly runBytes?: number;
  readonly compactor?: Partial<CompactorOptions>;
}
