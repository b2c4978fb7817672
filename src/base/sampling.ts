/**
 * Chooses which calls of a frequent operation are timed. Reading the clock for every call would add
 * a few percent to a short operation.
 * @module
 */

/** The first calls are all timed, so that rare operations have measurements too. */
const firstCalls = 64;
/** A power of two. */
const period = 256;

/**
 * @param call - Number of the call, starting at 1.
 * @returns how many calls this sample represents, or 0 if the call is not sampled.
 */
export function callsPerSample(call: number): number {
  if (call <= firstCalls) return 1;
  if ((call & (period - 1)) !== 0) return 0;
  return call === period ? period - firstCalls : period;
}
