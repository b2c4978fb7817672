/**
 * While an import follows a source or replays its commands, only the source decides when a key or
 * field expires. Otherwise a key could expire in the target just before a command extends its
 * expiry, and would be lost. Expiries are therefore shifted into a window in the far future, and
 * shifted back at the end. A time outside the window has not been shifted, so shifting back is
 * idempotent.
 * @module
 */

/**
 * The window starts in the year 3570. It contains no round number that applications use for
 * "never".
 */
export const expiryShiftMs = 50_500_000_000_000;
/** The width of the window. Times from this value on (the year 2248) do not need to be shifted. */
const nearMs = 2 ** 43;

/** All times are milliseconds since 1970. */
export const isShifted = (at: number): boolean =>
  at >= expiryShiftMs && at < expiryShiftMs + nearMs;

/** The final time in the target, which is at most `max` and outside the window. */
export function keptTime(at: number, max: number): number {
  // A time before 1970 is treated like any other time in the past.
  return isShifted(at) ? expiryShiftMs - 1 : Math.min(Math.max(1, at), max);
}

/** @param kept - A result of `keptTime`. */
export const shiftedTime = (kept: number): number => (kept < nearMs ? kept + expiryShiftMs : kept);
