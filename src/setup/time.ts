/**
 * Parses points in time. A time without a zone is refused: an hour's difference would restore
 * the wrong data.
 * @module
 */
import { parseDuration } from "../base/duration.ts";
import { StrongroomError } from "../base/errors.ts";

const pattern = /^(\d{4}-\d\d-(\d\d))[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:?\d\d)$/i;

/** @returns milliseconds since 1970. @throws CONFIG_INVALID. */
export function parseTime(flag: string, text: string): number {
  const [, date, day] = pattern.exec(text) ?? [];
  const ms = Date.parse(text.toUpperCase().replace(" ", "T"));
  if (date !== undefined && ms >= 0 && new Date(date).getUTCDate() === Number(day)) return ms;
  const examples = "2026-12-25T10:00:00Z or 2026-12-25T11:00:00+01:00";
  throw new StrongroomError("CONFIG_INVALID", `${flag} takes a time with a time zone: ${examples}`);
}

/** Like `parseTime`, but also accepts an age such as `30d`. */
export function parseSince(flag: string, text: string, nowMs: number): number {
  const ageMs = /[a-z]$/.test(text) ? parseDuration(text) : Number.NaN;
  return Number.isNaN(ageMs)
    ? parseTime(`${flag}, unless it is an age such as 30d,`, text)
    : Math.max(0, nowMs - ageMs);
}
