/**
 * An editable copy of a HyperLogLog. A command changes the copy and writes it back at the end, so
 * that a corrupted value is refused before anything changes. The sparse encoding is changed with
 * the same steps as in Redis 7.0, because the resulting runs depend on them.
 * @module
 */
import type { Database } from "../../keyspace/api.ts";
import {
  corrupted,
  dense,
  denseBytes,
  encodingAt,
  forgetCount,
  headerBytes,
  registerCount,
  sparseBytesMax,
  writeEmpty,
} from "./format.ts";
import {
  bytesOfRun,
  isValueRun,
  lengthOfRun,
  mergeRegisters,
  packRegisters,
  valueOfRun,
} from "./registers.ts";

/** Longest run of zeros in one byte, and longest run of a value. */
const zerosMax = 64;
const valuesMax = 4;
/** Greatest value in the sparse encoding. */
const sparseRankMax = 32;
/** Redis tries to join this many runs after a change. */
const joinedMax = 5;

const update = { keepTtl: true, isUpdate: true, isRaw: true } as const;

const valueRun = (rank: number, length: number): number => 0x80 | ((rank - 1) << 2) | (length - 1);

/** Holds the registers during conversion to the dense encoding. */
const unpacked = new Uint8Array(registerCount);

export class Sketch {
  /** Space for a value, plus any growth of its runs. */
  readonly buffer = Buffer.alloc(2 * sparseBytesMax);
  length = 0;
  /** `hll-sparse-max-bytes`. */
  private sparseLimit = 0;
  /** The runs that replace one run: at most zeros, a value and zeros. */
  private readonly runs = new Uint8Array(5);

  /**
   * Copies a value. Null stands for an empty HyperLogLog.
   * @throws CommandError INVALIDOBJ if it is too long.
   */
  open(value: Buffer | null, sparseLimit: number): void {
    this.sparseLimit = sparseLimit;
    if (value === null) {
      this.length = writeEmpty(this.buffer);
      return;
    }
    if (value.length > sparseBytesMax) throw corrupted();
    this.length = value.copy(this.buffer);
  }

  get isDense(): boolean {
    return this.buffer[encodingAt] === dense;
  }

  /** Writes the value to the key. The cached cardinality becomes invalid if `changed`. */
  save(db: Database, key: Uint8Array, changed: boolean): void {
    if (changed) forgetCount(this.buffer);
    db.setString(key, this.buffer.subarray(0, this.length), update);
  }

  /** @throws CommandError INVALIDOBJ. */
  makeDense(): void {
    if (this.isDense) return;
    unpacked.fill(0);
    mergeRegisters(this.buffer, this.length, unpacked);
    this.setDense(unpacked);
  }

  /**
   * Raises a register to `rank`, if that is greater.
   * @returns whether it changed. @throws CommandError INVALIDOBJ.
   */
  raise(register: number, rank: number): boolean {
    if (this.isDense) return this.raiseDense(register, rank);
    if (rank <= sparseRankMax) return this.raiseSparse(register, rank);
    this.makeDense();
    return this.raiseDense(register, rank);
  }

  /** Replaces all registers, and makes the encoding dense. */
  setDense(registers: Uint8Array): void {
    packRegisters(registers, this.buffer);
    this.buffer[encodingAt] = dense;
    this.length = denseBytes;
  }

  private raiseDense(register: number, rank: number): boolean {
    const { buffer } = this;
    const at = headerBytes + ((register * 6) >> 3);
    const shift = (register * 6) & 7;
    const two = buffer[at] | (buffer[at + 1] << 8);
    if (((two >> shift) & 63) >= rank) return false;
    const changed = (two & ~(63 << shift)) | (rank << shift);
    buffer[at] = changed;
    buffer[at + 1] = changed >> 8;
    return true;
  }

  private raiseSparse(register: number, rank: number): boolean {
    const { buffer, length: end } = this;
    let at = headerBytes;
    let before = at;
    let first = 0;
    let count = 0;
    for (; at < end; at += bytesOfRun(buffer[at]), first += count) {
      count = lengthOfRun(buffer, at, end);
      if (register < first + count) break;
      before = at;
    }
    if (at >= end) throw corrupted();
    const old = valueOfRun(buffer[at]);
    if (old >= rank) return false;
    const used = this.split(old, rank, register - first, first + count - 1 - register);
    const next = Math.min(at + bytesOfRun(buffer[at]), end);
    const growth = used - (next - at);
    if (growth > 0 && end + growth > this.sparseLimit) {
      this.makeDense();
      return this.raiseDense(register, rank);
    }
    buffer.copyWithin(next + growth, next, end);
    for (let n = 0; n < used; n++) buffer[at + n] = this.runs[n];
    this.length += growth;
    this.join(before);
    return true;
  }

  /**
   * Prepares the runs for `left` old registers, the changed one and `right` old ones.
   * @returns their size in bytes.
   */
  private split(old: number, rank: number, left: number, right: number): number {
    const at = this.addRun(0, old, left);
    this.runs[at] = valueRun(rank, 1);
    return this.addRun(at + 1, old, right);
  }

  private addRun(at: number, value: number, count: number): number {
    if (count === 0) return at;
    const { runs } = this;
    if (value === 0 && count > zerosMax) {
      runs[at] = 0x40 | ((count - 1) >> 8);
      runs[at + 1] = count - 1;
      return at + 2;
    }
    runs[at] = value === 0 ? count - 1 : valueRun(value, count);
    return at + 1;
  }

  /** Merges adjacent runs with the same value, starting with the run at `at`. */
  private join(from: number): void {
    const { buffer } = this;
    let at = from;
    for (let tries = 0; tries < joinedMax && at < this.length; tries++) {
      const first = buffer[at];
      const second = at + 1 < this.length ? buffer[at + 1] : 0;
      const count = (first & 3) + (second & 3) + 2;
      const joins = isValueRun(first) && valueOfRun(first) === valueOfRun(second);
      if (joins && count <= valuesMax) {
        buffer[at + 1] = valueRun(valueOfRun(first), count);
        buffer.copyWithin(at, at + 1, this.length);
        this.length--;
      } else at += bytesOfRun(first);
    }
  }
}

/** The copy for the current command. Commands run one at a time. */
export const sketch = new Sketch();
