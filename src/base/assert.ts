/**
 * Assertions for invariants that only a bug can break. Failures from outside (files, network,
 * input) throw a StrongroomError instead.
 * @module
 */

/** A violated invariant. It always indicates a bug in this program, never bad input. */
export class AssertionError extends Error {
  override readonly name = "AssertionError";
}

/** @throws AssertionError if `condition` does not hold. The message must not contain user data. */
export function assert(condition: boolean, text = "invariant broken"): asserts condition {
  if (!condition) throw new AssertionError(text);
}

/** @throws AssertionError unless `value` is an integer in [min, max]. */
export function assertInteger(value: number, bounds: { min: number; max: number }): void {
  if (!Number.isInteger(value) || value < bounds.min || value > bounds.max)
    throw new AssertionError(`not an integer in [${bounds.min}, ${bounds.max}]`);
}

/** Used in the default branch of an exhaustive switch. */
export function unreachable(_: never, text = "unreachable"): never {
  throw new AssertionError(text);
}
