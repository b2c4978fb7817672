/**
 * The memory that the serving thread shares with the thread that runs one of its calls. A message
 * cannot reach a thread that is in the middle of a call.
 * @module
 */

const abandoned = 0;
const steps = 1;

export class CallControl {
  readonly words: Int32Array;

  constructor(words: Int32Array = new Int32Array(new SharedArrayBuffer(8))) {
    this.words = words;
  }

  /** Grows while the volume answers. */
  get steps(): number {
    return Atomics.load(this.words, steps);
  }

  progressed(): void {
    Atomics.add(this.words, steps, 1);
  }

  abandon(): void {
    Atomics.store(this.words, abandoned, 1);
  }

  /** Call before the step that takes effect. @throws if the caller has given up. */
  requireWanted(): void {
    if (Atomics.load(this.words, abandoned) === 1) throw new Error("the caller has given up");
  }
}
