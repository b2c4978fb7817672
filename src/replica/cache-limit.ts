/**
 * Keeps the resident set within its part of `--cache-bytes`.
 * @module
 */

import type { EngineDeps } from "./engine-deps.ts";
import { fullShare } from "./flush/flusher.ts";

/** Share of the limit up to which the set may grow within a command, and for pending writes. */
const keptShare = 5 / 4;

export class CacheLimit {
  private readonly deps: EngineDeps;
  private limit = 0;

  constructor(deps: EngineDeps) {
    this.deps = deps;
    this.update();
  }

  /** Call it after entries and flushes, and a few times per second. */
  update(): void {
    const { databases } = this.deps.machine;
    this.limit = this.deps.flusher.residentMax;
    databases.fullBytes = this.limit * fullShare;
    databases.resident.pages.keptBytesMax = this.limit * keptShare;
  }

  /**
   * Evicts clean entries that were not used recently until the set is below its limit.
   * @returns whether it was below its limit before.
   */
  trim(): boolean {
    const { machine, proposer, probe, clock } = this.deps;
    const { resident, ids } = machine.databases;
    const { limit } = this;
    const { bytes } = resident;
    if (bytes <= limit) return true;
    // Pending writes rely on pages in memory. Later ones do not, so this takes milliseconds.
    if (proposer.keepsPages && bytes <= limit * keptShare) return false;
    const begin = probe.monitoring ? clock.monotonicMs() : 0;
    resident.evict(limit, ids);
    if (begin !== 0) probe.sink?.event("eviction-cycle", clock.monotonicMs() - begin);
    return false;
  }
}
