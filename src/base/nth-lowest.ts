/**
 * Finds a quantile in linear time, by quickselect with a three-way partition, so that many equal
 * values cost nothing extra.
 * @module
 */
import { assert } from "./assert.ts";

/** Returns `given.toSorted()[n]`. The order of the values must not be chosen by a client. */
export function nthLowest(given: Float64Array, n: number): number {
  assert(n >= 0 && n < given.length, "no value has this position");
  const values = given.slice();
  let from = 0;
  let to = values.length;
  for (;;) {
    const pivot = values[(from + to) >>> 1];
    let lowerEnd = from;
    let higherStart = to;
    for (let at = from; at < higherStart;) {
      const value = values[at];
      if (value < pivot) {
        values[at++] = values[lowerEnd];
        values[lowerEnd++] = value;
      } else if (value > pivot) {
        values[at] = values[--higherStart];
        values[higherStart] = value;
      } else at++;
    }
    if (n < lowerEnd) to = lowerEnd;
    else if (n >= higherStart) from = higherStart;
    else return pivot;
  }
}
