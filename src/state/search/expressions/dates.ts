/**
 * Formats and parses times with the conversions of C's strftime and strptime, in UTC and in
 * English. Times are seconds since 1970.
 * @module
 */
import { unsupported } from "../text/scanner.ts";

const dayNames = "Sunday Monday Tuesday Wednesday Thursday Friday Saturday".split(" ");
const monthNames = `January February March April May June July August September October November
  December`.split(/\s+/);

/** Conversions that stand for several others. */
const abbreviations: Readonly<Record<string, string>> = {
  F: "%Y-%m-%d",
  T: "%H:%M:%S",
  X: "%H:%M:%S",
  R: "%H:%M",
  D: "%m/%d/%y",
  x: "%m/%d/%y",
  c: "%a %b %e %H:%M:%S %Y",
};

const expand = (format: string): string =>
  format.replace(/%([\s\S])/g, (whole, letter: string) => abbreviations[letter] ?? whole);

const padded = (value: number, digits = 2): string => String(value).padStart(digits, "0");

export const dateOf = (seconds: number): Date => new Date(Math.floor(seconds) * 1000);

/** Zero for the first of January. */
export function dayOfYear(date: Date): number {
  return Math.floor((date.getTime() - Date.UTC(date.getUTCFullYear(), 0)) / 86_400_000);
}

/** The week of the year, where week 1 begins on the first Sunday (0) or Monday (1). */
function weekOf(date: Date, firstDay: number): number {
  return Math.floor((dayOfYear(date) + 7 - ((date.getUTCDay() + 7 - firstDay) % 7)) / 7);
}

/** In ISO 8601, a week belongs to the year of its Thursday. */
function thursdayOf(date: Date): Date {
  return new Date(date.getTime() + (4 - (date.getUTCDay() || 7)) * 86_400_000);
}

const conversions: Readonly<Record<string, (date: Date) => string | number>> = {
  Y: (date) => date.getUTCFullYear(),
  y: (date) => padded(date.getUTCFullYear() % 100),
  m: (date) => padded(date.getUTCMonth() + 1),
  B: (date) => monthNames[date.getUTCMonth()],
  b: (date) => monthNames[date.getUTCMonth()].slice(0, 3),
  d: (date) => padded(date.getUTCDate()),
  e: (date) => String(date.getUTCDate()).padStart(2),
  j: (date) => padded(dayOfYear(date) + 1, 3),
  A: (date) => dayNames[date.getUTCDay()],
  a: (date) => dayNames[date.getUTCDay()].slice(0, 3),
  w: (date) => date.getUTCDay(),
  u: (date) => date.getUTCDay() || 7,
  U: (date) => padded(weekOf(date, 0)),
  W: (date) => padded(weekOf(date, 1)),
  V: (date) => padded(Math.floor(dayOfYear(thursdayOf(date)) / 7) + 1),
  G: (date) => thursdayOf(date).getUTCFullYear(),
  H: (date) => padded(date.getUTCHours()),
  I: (date) => padded(date.getUTCHours() % 12 || 12),
  p: (date) => (date.getUTCHours() < 12 ? "AM" : "PM"),
  M: (date) => padded(date.getUTCMinutes()),
  S: (date) => padded(date.getUTCSeconds()),
  s: (date) => date.getTime() / 1000,
  Z: () => "GMT",
  z: () => "+0000",
  "%": () => "%",
};

/** Returns null if the time is out of range. @throws CommandError for an unknown conversion. */
export function formatTime(seconds: number, format: string): string | null {
  const date = dateOf(seconds);
  if (Number.isNaN(date.getTime())) return null;
  return expand(format).replace(/%([\s\S])/g, (whole, letter: string) => {
    if (!Object.hasOwn(conversions, letter)) throw unsupported(`The time format ${whole}`);
    return String(conversions[letter](date));
  });
}

/** The text that each conversion accepts. */
const inputs: Readonly<Record<string, RegExp>> = {
  Y: /\d{1,4}/y,
  y: /\d\d?/y,
  m: /1[0-2]|0?[1-9]/y,
  B: /[a-z]{3,9}/iy,
  b: /[a-z]{3,9}/iy,
  d: /3[01]|[12]\d|0?[1-9]/y,
  e: /3[01]|[12]\d|0?[1-9]/y,
  A: /[a-z]{3,9}/iy,
  a: /[a-z]{3,9}/iy,
  H: /2[0-3]|[01]?\d/y,
  M: /[0-5]?\d/y,
  S: /60|[0-5]?\d/y,
  s: /\d{1,15}/y,
  "%": /%/y,
};

/** Returns the text of each conversion by its letter, or null if `text` does not fit the format. */
function scanTime(text: string, format: string): Record<string, string | undefined> | null {
  const found: Record<string, string> = {};
  let at = 0;
  for (const [part, letter] of expand(format).matchAll(/%([\s\S])|[\s\S]/g)) {
    if (letter !== undefined || part === " ") while (text[at] === " ") at++;
    if (letter === undefined) {
      if (part !== " " && text[at++] !== part) return null;
      continue;
    }
    if (!Object.hasOwn(inputs, letter)) throw unsupported(`The time format ${part}`);
    inputs[letter].lastIndex = at;
    const match = inputs[letter].exec(text);
    if (match === null) return null;
    found[letter] = match[0];
    at += match[0].length;
  }
  return found;
}

/**
 * Returns null if `text` does not fit the format.
 * @throws CommandError for an unknown conversion.
 */
export function parseTime(text: string, format: string): number | null {
  const found = scanTime(text, format);
  if (found === null) return null;
  const { Y, y, m = "1", b, B = b, e = "1", d = e, H = "0", M = "0", S = "0", s } = found;
  if (s !== undefined) return Number(s);
  const shortYear = y === undefined ? 1900 : Number(y) + (Number(y) < 69 ? 2000 : 1900);
  const isNamed = (name: string): boolean => name.toLowerCase().startsWith(`${B}`.toLowerCase());
  const month = B === undefined ? Number(m) - 1 : monthNames.findIndex(isNamed);
  if (month < 0) return null;
  return Date.UTC(Number(Y ?? shortYear), month, Number(d), Number(H), Number(M), Number(S)) / 1000;
}
