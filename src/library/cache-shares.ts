/**
 * Divides the default cache among the open databases of a process. Hazard: each default is sized
 * for the whole container, so a few databases would fill it, and the kernel would kill the process.
 * @module
 */
import { assert } from "../base/assert.ts";
import { cacheShareFor } from "../base/memory-budget.ts";
import type { EngineSettings } from "../replica/api/settings-api.ts";

const name = "cache-bytes";

export class CacheShares {
  /** The last size that was assigned to each database. */
  private readonly sizes = new Map<EngineSettings, string | null>();
  private memoryBytes = 0;

  /** Adds a database that was opened with the default cache. */
  add(settings: EngineSettings, memoryBytes: number): void {
    this.memoryBytes = memoryBytes;
    this.sizes.set(settings, settings.get(name));
    this.divide();
  }

  remove(settings: EngineSettings): void {
    if (this.sizes.delete(settings)) this.divide();
  }

  private divide(): void {
    const { sizes } = this;
    // A size from CONFIG SET stays in effect, like one that was passed to `open`.
    for (const [settings, size] of sizes) if (settings.get(name) !== size) sizes.delete(settings);
    for (const settings of sizes.keys()) {
      const share = String(cacheShareFor(this.memoryBytes, sizes.size));
      const problem = settings.set(name, share);
      assert(problem === null);
      sizes.set(settings, share);
    }
  }
}
