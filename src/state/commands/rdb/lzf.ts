/**
 * LZF, the compression in DUMP payloads (LibLZF 3.6 by Marc Lehmann, "very fast", 2^16 slots). A
 * control byte n below 32 is followed by n + 1 literal bytes. From 32 on it starts a
 * back-reference: the upper 3 bits are the length (7: add the next byte), the rest is the distance.
 *
 * Hazard: scripts can store the result of DUMP, so the compressed bytes are part of the log format.
 * They equal those of Redis, which dictates LibLZF's greedy parse, hash function and limits.
 * @module
 */
const literalsMax = 32;
const referenceMin = 3;
const referenceMax = 264;
const distanceMax = 8192;
/** No back-reference begins in this many bytes at the end of the input. */
const tailBytes = 2;

/**
 * Maps the hash of three bytes to their most recent position. Positions keep increasing from call
 * to call, so that old entries can be ignored without clearing the table.
 */
const dictionary = new Int32Array(2 ** 16);
let positionsUsed = 0;

/** Reserves positions for an input. @returns the first one, which no entry exceeds. */
function reservePositions(count: number): number {
  if (positionsUsed + count >= 2 ** 30) {
    dictionary.fill(0);
    positionsUsed = 0;
  }
  positionsUsed += count;
  return positionsUsed - count;
}

const tripleAt = (input: Uint8Array, at: number): number =>
  (input[at] << 16) | (input[at + 1] << 8) | input[at + 2];

const slotOf = (triple: number): number => ((triple >>> 8) - 5 * triple) & 0xffff;

/** The length of the back-reference from `at` to `source`, whose first three bytes agree. */
function referenceLength(input: Uint8Array, source: number, at: number, end: number): number {
  const available = end - tailBytes - at;
  const lengthMax = available === 17 || available === 18 ? 19 : Math.min(available, referenceMax);
  let length = referenceMin;
  while (length < lengthMax && input[source + length] === input[at + length]) length++;
  return length;
}

const literalBytes = (count: number): number => count + Math.ceil(count / literalsMax);

/** Writes `input[start, end)` as runs of literals. @returns the offset after them. */
function putLiterals(
  input: Uint8Array,
  start: number,
  end: number,
  output: Uint8Array,
  from: number,
): number {
  let to = from;
  for (let at = start; at < end;) {
    const runEnd = Math.min(at + literalsMax, end);
    output[to++] = runEnd - at - 1;
    while (at < runEnd) output[to++] = input[at++];
  }
  return to;
}

/** Writes a back-reference of two or three bytes. @returns the offset after it. */
function putReference(length: number, distance: number, output: Uint8Array, from: number): number {
  const code = Math.min(length - 2, 7);
  let to = from;
  output[to++] = (code << 5) | ((distance - 1) >> 8);
  if (code === 7) output[to++] = length - 9;
  output[to++] = distance - 1;
  return to;
}

/** How many bytes must remain free after an output that ends with this many literals. */
function spareBytes(literals: number): number {
  if (literals === 0) return 4;
  if (literals === 1) return 2;
  return literals % literalsMax === 1 ? 0 : 1;
}

/**
 * Compresses `input[start, end)` into `output[from, to)`.
 * @returns the offset after the result, or -1 if it does not fit with `spareBytes` left.
 */
export function lzfCompress(
  input: Uint8Array,
  start: number,
  end: number,
  output: Uint8Array,
  from: number,
  to: number,
): number {
  if (start === end) return from;
  const shift = reservePositions(end - start) - start;
  let written = from;
  /** The literals from here to `at` have not been written yet. */
  let pending = start;
  for (let at = start; at < end - tailBytes;) {
    const triple = tripleAt(input, at);
    const slot = slotOf(triple);
    const source = dictionary[slot] - shift;
    dictionary[slot] = at + shift;
    // The first byte of the input is never a source.
    if (source <= start || at - source > distanceMax || tripleAt(input, source) !== triple) {
      at++;
      continue;
    }
    if (written + literalBytes(at - pending) + 3 > to) return -1;
    const length = referenceLength(input, source, at, end);
    written = putLiterals(input, pending, at, output, written);
    written = putReference(length, at - source, output, written);
    at += length;
    pending = at;
    // Only the last two positions of a match are added to the dictionary.
    for (let inner = at - 2; inner < at && at < end - tailBytes; inner++)
      dictionary[slotOf(tripleAt(input, inner))] = inner + shift;
  }
  if (written + literalBytes(end - pending) + spareBytes(end - pending) > to) return -1;
  return putLiterals(input, pending, end, output, written);
}

/** Decompresses to exactly `length` bytes. Null if the input is invalid. */
export function lzfDecompress(input: Uint8Array, length: number): Buffer | null {
  // No valid input expands further. Do not allocate memory for a bogus length.
  if (length > input.length * referenceMax) return null;
  const output = Buffer.allocUnsafe(length);
  let ip = 0;
  let op = 0;
  while (ip < input.length) {
    const control = input[ip++];
    if (control < literalsMax) {
      const count = control + 1;
      if (op + count > length || ip + count > input.length) return null;
      for (let i = 0; i < count; i++) output[op + i] = input[ip + i];
      ip += count;
      op += count;
      continue;
    }
    let count = (control >> 5) + 2;
    if (count === 9) count += input[ip++] ?? 0;
    const from = op - ((control & 0x1f) << 8) - (input[ip++] ?? 0) - 1;
    if (ip > input.length || from < 0 || op + count > length) return null;
    // Copy byte by byte, because source and target may overlap.
    for (let i = 0; i < count; i++) output[op + i] = output[from + i];
    op += count;
  }
  return op === length ? output : null;
}
