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
const table = new Uint32Array(slots);
let used = 0;

class Compressor {
  private readonly input: Uint8Array;
  private readonly output: Uint8Array;
  private readonly base: number;
  private ip = 0;
  private op = 1;
  private literals = 0;

  constructor(input: Uint8Array, outputBytesMax: number) {
    if (used + input.length >= 2 ** 31) {
      table.fill(0);
      used = 0;
    }
    this.base = used;
    used += input.length;
    this.input = input;
    this.output = new Uint8Array(outputBytesMax);
  }

  /** Returns null if the result does not fit. */
  run(): Uint8Array | null {
    const { input, output } = this;
    const end = input.length;
    while (this.ip < end - 2) {
      const reference = this.findReference();
      if (reference < 0) {
        if (this.op >= output.length) return null;
        this.literal();
      } else {
        if (this.op - (this.literals === 0 ? 1 : 0) + 4 >= output.length) return null;
        this.copy(reference);
      }
    }
    if (this.op + 3 > output.length) return null;
    while (this.ip < end) this.literal();
    this.closeRun();
    return output.subarray(0, this.op);
  }

  private hashAt(at: number): number {
    const { input } = this;
    return (input[at] << 16) | (input[at + 1] << 8) | input[at + 2];
  }

  /** Earlier position of the same three bytes, or -1. Records the current position. */
  private findReference(): number {
    const slot = slotOf(this.hashAt(this.ip));
    const at = table[slot] - this.base - 1;
    table[slot] = this.base + this.ip + 1;
    const near = at > 0 && at < this.ip && this.ip - at - 1 < distanceMax;
    return near && this.hashAt(at) === this.hashAt(this.ip) ? at : -1;
  }

  private literal(): void {
    this.output[this.op++] = this.input[this.ip++];
    this.literals++;
    if (this.literals === literalsMax) {
      this.output[this.op - this.literals - 1] = this.literals - 1;
      this.literals = 0;
      this.op++;
    }
  }

  /** Writes the number of preceding literals, or removes their control byte if there are none. */
  private closeRun(): void {
    if (this.literals === 0) this.op--;
    else this.output[this.op - this.literals - 1] = this.literals - 1;
    this.literals = 0;
  }

  private copy(reference: number): void {
    const { input, output } = this;
    const distance = this.ip - reference - 1;
    // LibLZF stops two bytes early, but compares the first 19 bytes without checking the end.
    const bound = Math.min(input.length - this.ip - 2, referenceMax);
    const lengthMax = bound > 16 ? Math.max(bound, 19) : bound;
    let length = 3;
    while (length < lengthMax && input[reference + length] === input[this.ip + length]) length++;
    this.closeRun();
    const coded = length - 2;
    output[this.op++] = (distance >> 8) | (Math.min(coded, 7) << 5);
    if (coded >= 7) output[this.op++] = coded - 7;
    output[this.op++] = distance & 0xff;
    this.op++;
    this.ip += length;
    if (this.ip >= input.length - 2) return;
    table[slotOf(this.hashAt(this.ip - 2))] = this.base + this.ip - 1;
    table[slotOf(this.hashAt(this.ip - 1))] = this.base + this.ip;
  }
}

/** The compressed bytes; null if they exceed `bytesMax`. */
export function lzfCompress(input: Uint8Array, bytesMax: number): Uint8Array | null {
  return input.length === 0 || bytesMax < 1 ? null : new Compressor(input, bytesMax).run();
}

/** Decompresses to exactly `length` bytes. Null if the input is invalid. */
export function lzfDecompress(input: Uint8Array, length: number): Buffer | null {
  // No valid input expands further. Do not allocate memory for a false length.
  if (length > input.length * referenceMax) return null;
  const output = Buffer.alloc(length);
  let ip = 0;
  let op = 0;
  while (ip < input.length) {
    const control = input[ip++];
    if (control < literalsMax) {
      const count = control + 1;
      if (op + count > length || ip + count > input.length) return null;
      output.set(input.subarray(ip, ip + count), op);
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
