/**
 * Sorts many elements with few comparisons: the engine's numeric sort orders them by a 32-bit
 * prefix, and only elements with the same prefix are compared. Each loop is a function of its own,
 * because V8 otherwise compiles the whole sort again for each of them during the first calls.
 * @module
 */

/** Below this number of elements, a comparison sort alone is used. */
const packedCountMin = 64;
/** Index of the more significant half of a u64. */
const high = new Uint32Array(BigUint64Array.of(1n).buffer)[0];
const low = 1 - high;

type Compare = (one: number, other: number) => number;

/** Pairs of 32-bit words that sort, as u64, by prefix and then by index. */
function pack(prefixes: Int32Array): Int32Array {
  const pairs = new Int32Array(2 * prefixes.length);
  for (let index = 0; index < prefixes.length; index++) {
    // With the sign bit flipped, negative numbers come first.
    pairs[2 * index + high] = prefixes[index] ^ (1 << 31);
    pairs[2 * index + low] = index;
  }
  return pairs;
}

function unpack(pairs: Int32Array): Int32Array {
  const order = new Int32Array(pairs.length / 2);
  for (let at = 0; at < order.length; at++) order[at] = pairs[2 * at + low];
  return order;
}

/** The first position from `from` on whose prefix equals the next one, or the last position. */
export function nextTie(prefixes: Int32Array, order: Int32Array, from: number): number {
  let at = from;
  while (at + 1 < order.length && prefixes[order[at]] !== prefixes[order[at + 1]]) at++;
  return at;
}

/** Sorts the elements from `from` on that have the same prefix. @returns the end of that run. */
function sortTies(prefixes: Int32Array, order: Int32Array, from: number, compare: Compare): number {
  const equal: number[] = [];
  const prefix = prefixes[order[from]];
  for (let at = from; at < order.length && prefixes[order[at]] === prefix; at++)
    equal.push(order[at]);
  // An array's sort takes linear time if the elements are already in order.
  order.set(equal.sort(compare), from);
  return from + equal.length;
}

/**
 * Returns the indexes of `prefixes`, sorted by value. The sort is stable.
 * @param given - Signed 32-bit numbers.
 * @param compare - Orders two indexes that have the same prefix.
 */
export function sortedIndexes(given: Int32Array | readonly number[], compare: Compare): Int32Array {
  const prefixes = given instanceof Int32Array ? given : Int32Array.from(given);
  const { length } = prefixes;
  if (length < packedCountMin)
    return prefixes
      .map((_, index) => index)
      .sort((one, other) => prefixes[one] - prefixes[other] || compare(one, other));
  const pairs = pack(prefixes);
  new BigUint64Array(pairs.buffer).sort();
  const order = unpack(pairs);
  for (let from = nextTie(prefixes, order, 0); from + 1 < length;)
    from = nextTie(prefixes, order, sortTies(prefixes, order, from, compare));
  return order;
}
