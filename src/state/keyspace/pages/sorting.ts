/**
 * Sorts many elements with few comparisons: a radix sort orders them by a 32-bit prefix, and only
 * elements with the same prefix are compared. Knuth, The Art of Computer Programming, 5.2.5.
 * @module
 */

const digitBits = 11;
const digitMask = (1 << digitBits) - 1;
/** Below this number of elements, a comparison sort alone is used. */
const radixCountMin = 256;

/**
 * Returns the indexes of `prefixes`, sorted by value. The sort is stable.
 * @param prefixes - Signed 32-bit numbers.
 * @param compare - Orders two indexes that have the same prefix.
 */
export function sortedIndexes(
  prefixes: readonly number[],
  compare: (one: number, other: number) => number,
): number[] {
  let order = prefixes.map((_, index) => index);
  if (order.length < radixCountMin)
    return order.sort((one, other) => prefixes[one] - prefixes[other] || compare(one, other));
  for (let shift = 0; shift < 32; shift += digitBits) order = byDigit(prefixes, order, shift);
  for (let from = 0, to = 1; from < order.length; from = to++) {
    while (to < order.length && prefixes[order[to]] === prefixes[order[from]]) to++;
    if (to - from === 1) continue;
    const equal = order.slice(from, to).sort(compare);
    for (let n = from; n < to; n++) order[n] = equal[n - from];
  }
  return order;
}

function byDigit(prefixes: readonly number[], order: readonly number[], shift: number): number[] {
  const digitOf = (index: number): number => ((prefixes[index] ^ (1 << 31)) >>> shift) & digitMask;
  const places = new Int32Array(digitMask + 2);
  for (let index = 0; index < order.length; index++) places[digitOf(index) + 1]++;
  for (let digit = 1; digit <= digitMask; digit++) places[digit] += places[digit - 1];
  const sorted = order.slice();
  for (const index of order) sorted[places[digitOf(index)]++] = index;
  return sorted;
}
