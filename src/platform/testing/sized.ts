/**
 * Sizes of tests. `npm test` and `npm run test:long` run the same tests with different sizes.
 * @module
 */

/** Returns `long` in `npm run test:long`, and `short` otherwise. */
export function sized<T>(short: T, long: T): T {
  return process.env.STRONGROOM_TEST_LONG === "1" ? long : short;
}
