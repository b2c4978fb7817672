/**
 * Counts large temporary buffers that nothing refers to any more. Hazard: V8 knows nothing about
 * the limit of a container, and lets hundreds of megabytes of them wait for a collection. A program
 * that owns its process can therefore install a collector. It changes no result.
 * @module
 */

/** Less garbage is not worth a collection. */
const garbageBytesMin = 32 << 20;

/**
 * Collects the garbage if memory would be short after an allocation of `bytes`.
 * @returns whether it has done so.
 */
export type Collector = (bytes: number) => boolean;

let collector: Collector | null = null;
let garbageBytes = 0;

export function installCollector(installed: Collector | null): void {
  collector = installed;
}

/** Notes memory that is garbage, or will be before the next large allocation. */
export function noteGarbage(bytes: number): void {
  garbageBytes += bytes;
}

/** Call it before a large allocation. */
export function makeRoom(bytes: number): void {
  if (garbageBytes >= garbageBytesMin && collector?.(bytes) === true) garbageBytes = 0;
}
