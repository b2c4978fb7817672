/**
 * LZF, the compression in DUMP payloads (LibLZF 3.6 by Marc Lehmann, "very fast", 2^16 slots). A
 * control byte n below 32 is followed by n + 1 literal bytes. From 32 on it starts a
 * back-reference: the upper 3 bits are the length (7: add the next byte), the rest is the distance.
 * @module
 */
const slots = 1 << 16;
const literalsMax = 32;
const distanceMax = 1 << 13;
const referenceMax = 264;

const slotOf = (hash: number): number => ((hash >>> 8) - hash * 5) & (slots - 1);

/**
 * Positions of recent sequences, by their hashes. All inputs share the table, because clearing it
 * takes longer than a short input. Each input counts its positions from `used` on.
 */
const table = new Int32Array(slots);
let used = 0;

const hashAt = (input: Uint8Array, at: number): number =>
  (input[at] << 16) | (input[at + 1] << 8) | input[at + 2];

/** Length of the match of two positions whose first three bytes are equal. */
function matchLength(input: Uint8Array, earlier: number, at: number, end: number): number {
  // LibLZF stops two bytes early, but compares the first 19 bytes without checking the end.
  const bound = Math.min(end - at - 2, referenceMax);
  const lengthMax = bound > 16 ? Math.max(bound, 19) : bound;
  let length = 3;
  while (length < lengthMax && input[earlier + length] === input[at + length]) length++;
  return length;
}

/** The number that turns a position of this input into a value of `table`. */
function baseFor(start: number, end: number): number {
  if (used + end - start >= 2 ** 30) {
    table.fill(0);
    used = 0;
  }
  used += end - start;
  return used - end + 1;
}

/**
 * Compresses input[start, end) to output[from, to).
 * @returns the offset after the result; -1 if it does not fit.
 */
export function lzfCompress(
  input: Uint8Array,
  start: number,
  end: number,
  output: Uint8Array,
  from: number,
  to: number,
): number {
  const base = baseFor(start, end);
  // The control byte of the open run of literals is at `run`.
  let ip = start;
  let op = from + 1;
  let run = from;
  while (ip < end) {
    let earlier = -1;
    if (ip < end - 2) {
      const hash = hashAt(input, ip);
      const at = table[slotOf(hash)] - base;
      table[slotOf(hash)] = base + ip;
      if (at > start && at < ip && ip - at <= distanceMax && hashAt(input, at) === hash)
        earlier = at;
      if (op + (earlier < 0 ? 0 : op === run + 1 ? 3 : 4) >= to) return -1;
    } else if (ip === Math.max(start, end - 2) && op + 3 > to) return -1;
    if (earlier < 0) {
      output[op++] = input[ip++];
      if (op - run <= literalsMax) continue;
      output[run] = literalsMax - 1;
      run = op++;
      continue;
    }
    const distance = ip - earlier - 1;
    const coded = matchLength(input, earlier, ip, end) - 2;
    if (op === run + 1) op--;
    else output[run] = op - run - 2;
    output[op++] = (distance >> 8) | (Math.min(coded, 7) << 5);
    if (coded >= 7) output[op++] = coded - 7;
    output[op++] = distance & 0xff;
    run = op++;
    ip += coded + 2;
    if (ip > end - 2 && op + 3 > to) return -1;
    if (ip >= end - 2) continue;
    table[slotOf(hashAt(input, ip - 2))] = base + ip - 2;
    table[slotOf(hashAt(input, ip - 1))] = base + ip - 1;
  }
  if (op === run + 1) return run;
  output[run] = op - run - 2;
  return op;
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
