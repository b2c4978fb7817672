/**
 * Scores as text, for ZSCAN.
 * @module
 */
import { formatDouble } from "../../../resp/numbers.ts";

/** Redis's compact encoding stores whole numbers up to this size as integers. */
const integerMax = 2 ** 62;

/** @param compact - True for a sorted set in the compact encoding. */
export function scoreText(score: number, compact: boolean): string {
  const integer = compact && Number.isInteger(score) && Math.abs(score) <= integerMax;
  return integer ? BigInt(score).toString() : formatDouble(score);
}
