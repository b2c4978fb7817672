/**
 * Summarizes repeated measurements.
 * @module
 */

/** @param share - At least 0, and less than 1. */
export function quantile(values: readonly number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length * share)];
}

export const median = (values: readonly number[]): number => quantile(values, 0.5);

export function geometricMean(ratios: readonly number[]): number {
  return Math.exp(ratios.reduce((sum, ratio) => sum + Math.log(ratio), 0) / ratios.length);
}
