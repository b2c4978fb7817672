/**
 * Formats numbers, sizes and times.
 * @module
 */
type Amount = number | bigint;

/** Formats a value below 1000 with at most three significant digits. */
const short = (value: number): string =>
  String(value >= 100 ? Math.round(value) : Number(value.toPrecision(value < 1 ? 2 : 3)));

/** "1,234,567". */
export const count = (value: Amount): string => value.toLocaleString("en-US");

/** "1 key", "2 keys". */
export const plural = (value: Amount, noun: string): string =>
  `${count(value)} ${noun}${Number(value) === 1 ? "" : "s"}`;

function scaled(amount: Amount, base: number, units: readonly string[]): string {
  let value = Number(amount);
  let unit = 0;
  for (; value >= 999.5 && unit < units.length - 1; unit++) value /= base;
  return `${short(value)}${units[unit]}`;
}

/** "42 %". It rounds down, so that unfinished work never appears as 100 %. */
export const percent = (fraction: number): string => `${Math.floor(100 * fraction)} %`;

/** "12.3k". */
export const compact = (value: Amount): string => scaled(value, 1000, ["", "k", "M", "G"]);

/** "1.5 MiB". */
export const bytes = (value: Amount): string =>
  scaled(value, 1024, [" B", " KiB", " MiB", " GiB", " TiB"]);

/** "0.25 ms", "12 s", "3 h", "40 days". */
export function duration(amount: Amount): string {
  const ms = Number(amount);
  if (ms < 999.5) return `${short(ms)} ms`;
  if (ms < 10_000) return `${Number((ms / 1000).toFixed(1))} s`;
  if (ms < 120_000) return `${Math.round(ms / 1000)} s`;
  if (ms < 7_200_000) return `${Math.round(ms / 60_000)} min`;
  if (ms < 172_800_000) return `${Math.round(ms / 3_600_000)} h`;
  return `${Math.round(ms / 86_400_000)} days`;
}

/** Formats a time as "5 min ago", or as a dash if it is 0. @param ms - Milliseconds since 1970. */
export function ago(ms: Amount): string {
  if (Number(ms) === 0) return "–";
  const pastMs = Date.now() - Number(ms);
  return pastMs < 2000 ? "just now" : `${duration(Math.round(pastMs / 1000) * 1000)} ago`;
}

/**
 * Formats a time as "2026-01-31 12:00:00 UTC", or as a dash if it is 0. UTC matches the command
 * line.
 */
export function time(ms: Amount): string {
  if (Number(ms) === 0) return "–";
  return `${new Date(Number(ms)).toISOString().slice(0, 19).replace("T", " ")} UTC`;
}

/** Returns milliseconds since 1970, or NaN unless the text is a valid date and time. */
export function parseTime(text: string): number {
  const [, day, clock] = /^(\d{4}-\d\d-\d\d)[ T]([\d:.]{5,12})( UTC|Z)?$/.exec(text.trim()) ?? [];
  const ms = Date.parse(`${day}T${clock}Z`);
  return ms >= 0 && time(ms).startsWith(day) ? ms : Number.NaN;
}
