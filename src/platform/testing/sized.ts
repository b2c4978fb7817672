/**
 * Sizes of tests. `npm run test:long` runs the same tests as `test:all`, but with larger sizes.
 * @module
 */

/** Returns `long` in `npm run test:long`, and `short` otherwise. */
export function sized<T>(short: T, long: T): T {
  return process.env.STRONGROOM_TEST_LONG === "1" ? long : short;
}

/**
 * The seed of a random test: STRONGROOM_SEED if it is set. Otherwise short runs all have the same
 * one, so that its result depends only on the commit, and each long run has a new one.
 */
export function runSeed(): number {
  return Number(process.env.STRONGROOM_SEED ?? sized(1, Date.now() % 1_000_000));
}
