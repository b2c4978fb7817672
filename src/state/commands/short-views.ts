/**
 * One reusable Buffer for each position and length of a short argument. Copying the argument into
 * it takes a fifth of the time of creating a view, and leaves no garbage. Hazard: the next command
 * overwrites it, so whatever keeps an argument must copy it.
 * @module
 */
import { copyBytes, withWords } from "../../base/bytes.ts";

const positionsMax = 16;
const bytesMax = 64;

export class ShortViews {
  /** Set by the tests, so that they notice an argument that has outlived its command. */
  static poisons = false;
  private readonly memory = Buffer.alloc(positionsMax * bytesMax);
  private readonly views = new Array<Buffer | null>(this.memory.length).fill(null);

  /** The bytes of `buffer[start, end)`, which are the argument at this position. */
  of(position: number, buffer: Buffer, start: number, end: number): Buffer {
    const length = end - start;
    if (position >= positionsMax || length >= bytesMax) return buffer.subarray(start, end);
    const view = this.views[position * bytesMax + length] ?? this.add(position, length);
    copyBytes(view, 0, buffer, start, end);
    return view;
  }

  private add(position: number, length: number): Buffer {
    const at = position * bytesMax;
    const view = withWords(this.memory.subarray(at, at + length));
    this.views[at + length] = view;
    return view;
  }

  /** Call when the command has ended. */
  release(): void {
    if (ShortViews.poisons) this.memory.fill(0xdd);
  }
}
