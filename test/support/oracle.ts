/**
 * Checks the content of keys after a crash. Acknowledged writes must be there. Writes that were
 * sent but not acknowledged may be there completely or not at all, in the order in which they were
 * sent. Nothing may be applied twice.
 * @module
 */

/** The value of each key of a unit; null if the key does not exist. */
type State = readonly (string | null)[];

const same = (one: State, other: State) => one.every((value, at) => value === other[at]);

function describe(state: State): string {
  const report = (value: string | null) =>
    value === null ? "none" : value.length <= 12 ? `"${value}"` : `${value.length} bytes`;
  return state.map(report).join(" ");
}

/** Keys that only change together. One connection writes them. */
export class Unit {
  readonly keys: readonly string[];
  #settled: State;
  #inDoubt: State[] = [];

  constructor(...keys: string[]) {
    this.keys = keys;
    this.#settled = keys.map(() => null);
  }

  /** The state after everything that was sent has been applied. */
  get latest(): State {
    return this.#inDoubt.at(-1) ?? this.#settled;
  }

  /** Called before a command is sent that leads to the state `after`. */
  begin(after: State): void {
    this.#inDoubt.push(after);
  }

  /** The oldest pending command was acknowledged. */
  acknowledge(): void {
    this.#settled = this.#inDoubt.shift() as State;
  }

  /**
   * Compares the state that was read after a restart, and continues from it.
   * @returns the error, or "".
   */
  observe(found: State): string {
    const allowed = [this.#settled, ...this.#inDoubt];
    const fits = allowed.some((state) => same(state, found));
    const problem = fits
      ? ""
      : `${this.keys.join(" ")}: holds ${describe(found)}, allowed ${allowed
          .slice(0, 4)
          .map(describe)
          .join(" or ")}`;
    this.#settled = found;
    this.#inDoubt = [];
    return problem;
  }
}
