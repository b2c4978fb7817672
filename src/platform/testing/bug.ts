/**
 * A bug at a known place. Vitest adds a query to the names of test files in a stack.
 * @module
 */

/** @throws a RangeError with the message. */
export function throwBug(message: string): never {
  throw new RangeError(message);
}
