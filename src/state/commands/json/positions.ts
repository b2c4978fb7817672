/**
 * Converts the array indexes of commands to positions.
 * @module
 */

/** The nearest position of an element. A negative index counts from the end. */
export const nearestPosition = (index: number, count: number): number =>
  index < 0 ? Math.max(0, count + index) : Math.min(index, count - 1);
