/**
 * Counts large temporary buffers that are no longer referenced. Hazard: V8 is unaware of the
 * container's memory limit and lets hundreds of megabytes of them accumulate between collections.
 * The program and the library therefore install a collector. This never affects results.
 * @module
 */

/** Minimum amount of garbage that justifies a collection. */
const garbageBytesMin = 32 << 20;
/** The size of the process is checked once for this many allocated bytes. */
const checkedBytesMin = 1 << 20;

/**
 * Runs a collection if allocating `bytes` would leave too little memory.
 * @param hasGarbage - True if a collection is known to free much memory.
 * @returns whether a collection ran.
 */
export type Collector = (bytes: number, hasGarbage: boolean) => boolean;

let collector: Collector | null = null;
let garbageBytes = 0;
let uncheckedBytes = 0;

export function installCollector(installed: Collector | null): void {
  collector = installed;
}

/** Records memory that is garbage, or will be before the next large allocation. */
export function noteGarbage(bytes: number): void {
  garbageBytes += bytes;
}

/** Call before an allocation that is large, or that a request can repeat many times. */
export function makeRoom(bytes: number): void {
  uncheckedBytes += bytes;
  if (uncheckedBytes < checkedBytesMin) return;
  uncheckedBytes = 0;
  if (collector?.(bytes, garbageBytes >= garbageBytesMin) === true) garbageBytes = 0;
}
