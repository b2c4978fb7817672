/**
 * Pseudorandom numbers for commands such as SPOP. In a write they are derived from the position in
 * the log, so all replicas draw the same numbers. They also depend on a secret, so clients cannot
 * predict them.
 * @module
 */
import { putSafe64, putU32 } from "../../base/bytes.ts";
import { type HashSecret, hashKey } from "./pages/hash.ts";

const perTwo32 = 1 / 0x1_0000_0000;

export class Draws {
  private readonly secret: HashSecret;
  /** read u8 | log index u64 | ordinal u32 | number of the draw u32 */
  private readonly input = Buffer.alloc(17);
  private index = 0;
  private ordinal = 0;
  private drawn = 0;
  /** Reads take their random numbers from numbered sequences, which may differ between nodes. */
  private sequence = 0;
  private readDraws = 0;
  /** The log index at the first read, so that the numbers differ after each restart. */
  private readIndex = 0;
  private isRead = true;

  constructor(secret: HashSecret) {
    this.secret = secret;
  }

  /** Call before each command. The commands of a transaction continue one sequence. */
  begin(isRead: boolean, index: number, ordinal: number): void {
    this.isRead = isRead;
    this.readIndex ||= index;
    if (isRead || (index === this.index && ordinal === this.ordinal)) return;
    this.index = index;
    this.ordinal = ordinal;
    this.drawn = 0;
  }

  /** Rewinds reads to the start of a sequence (a u32), so that a read can be retried. */
  restart(sequence: number): void {
    this.sequence = sequence;
    this.readDraws = 0;
  }

  /** Returns an integer in [0, bound). */
  next(bound: number): number {
    const { input, isRead } = this;
    input[0] = isRead ? 1 : 0;
    putSafe64(input, isRead ? this.readIndex : this.index, 1);
    putU32(input, isRead ? this.sequence : this.ordinal, 9);
    putU32(input, isRead ? this.readDraws++ : this.drawn++, 13);
    const hash = hashKey(this.secret, 0, input, 0, input.length);
    return Math.floor((hash >>> 0) * perTwo32 * bound);
  }
}
