/**
 * Durations as operators write them: `1500ms`, `5s`, `5m`, `12h`, `30d`.
 * @module
 */

/** Length of each unit in milliseconds, largest first. */
const unitMs = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000, ms: 1 } as const;

/** Returns milliseconds, or NaN if the text is not a duration. A bare number means seconds. */
export function parseDuration(text: string): number {
  const match = /^(\d{1,9}(?:\.\d{1,3})?)\s*(ms|s|m|h|d)?$/.exec(text.trim());
  return Math.round(Number(match?.[1]) * unitMs[(match?.[2] ?? "s") as keyof typeof unitMs]);
}

/** Formats a duration exactly, using the largest unit that gives a whole number. */
export function formatDuration(ms: number): string {
  const [unit, size] = Object.entries(unitMs).find(([, size]) => ms % size === 0) ?? ["ms", 1];
  return ms === 0 ? "0s" : `${ms / size}${unit}`;
}
