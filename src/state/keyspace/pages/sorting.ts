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
  prefixes: ArrayLike<number>,
  compare: (one: number, other: number) => number,
): Int32Array {
  const { length } = prefixes;
  let rows: Rows = { keys: new Int32Array(length), order: new Int32Array(length) };
  for (let index = 0; index < length; index++) {
    // With the sign bit flipped, the digits of negative numbers come first.
    rows.keys[index] = prefixes[index] ^ (1 << 31);
    rows.order[index] = index;
  }
  if (length < radixCountMin)
    return rows.order.sort((one, other) => prefixes[one] - prefixes[other] || compare(one, other));
  let spare: Rows = { keys: new Int32Array(length), order: new Int32Array(length) };
  for (let shift = 0; shift < 32; shift += digitBits) {
    sortByDigit(rows, spare, shift);
    [rows, spare] = [spare, rows];
  }
  const { keys, order } = rows;
  for (let from = 0, to = 1; from < length; from = to++) {
    while (to < length && keys[to] === keys[from]) to++;
    if (to - from === 1) continue;
    // An array's sort takes linear time if the elements are already in order.
    const equal: number[] = [];
    for (let at = from; at < to; at++) equal.push(order[at]);
    order.set(equal.sort(compare), from);
  }
  return order;
}

/** Indexes and their sort keys. Both move together, so that each pass reads memory in order. */
interface Rows {
  readonly keys: Int32Array;
  readonly order: Int32Array;
}

function sortByDigit({ keys, order }: Rows, sorted: Rows, shift: number): void {
  const places = new Int32Array(digitMask + 2);
  for (let at = 0; at < keys.length; at++) places[((keys[at] >>> shift) & digitMask) + 1]++;
  for (let digit = 1; digit <= digitMask; digit++) places[digit] += places[digit - 1];
  for (let at = 0; at < keys.length; at++) {
    const place = places[(keys[at] >>> shift) & digitMask]++;
    sorted.keys[place] = keys[at];
    sorted.order[place] = order[at];
  }
}
