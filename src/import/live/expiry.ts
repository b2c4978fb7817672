/**
 * While an import follows a source, only the source decides when a key expires. A key could
 * otherwise expire in the target moments before the source's application prolongs it, and would be
 * lost. All expiries are therefore moved into the far future, and moved back at the end. The source
 * sends a DEL for each key that expires.
 * @module
 */
import type { Word } from "../../resp/requests.ts";

/** About 279 years. An expiry at or after this time (the year 2248) is a moved one. */
export const expiryShiftMs = 2 ** 43;

/** Options with a time: milliseconds of one unit, and whether the time is relative. */
const units: Readonly<Record<string, readonly [ms: number, isRelative: boolean]>> = {
  ex: [1000, true],
  px: [1, true],
  exat: [1000, false],
  pxat: [1, false],
};

/** Commands that set an expiry with their second argument. */
const expiring: Readonly<Record<string, string>> = {
  expire: "ex",
  pexpire: "px",
  expireat: "exat",
  pexpireat: "pxat",
  setex: "ex",
  psetex: "px",
};

function moved(time: Word, unit: string, nowMs: number): string {
  const [ms, isRelative] = units[unit] as readonly [number, boolean];
  const at = Number(String(time)) * ms + (isRelative ? nowMs : 0);
  return String(Math.max(1, at) + expiryShiftMs);
}

function movedOption(words: readonly Word[], from: number, nowMs: number): readonly Word[] {
  const at = words.findIndex(
    (word, n) => n >= from && word.length <= 4 && Object.hasOwn(units, String(word).toLowerCase()),
  );
  if (at < 0) return words;
  const time = moved(words[at + 1], String(words[at]).toLowerCase(), nowMs);
  return words.with(at, "PXAT").with(at + 1, time);
}

/** RESTORE key ttl payload [REPLACE] [ABSTTL] … */
function movedRestore(words: readonly Word[], nowMs: number): readonly Word[] {
  if (String(words[2]) === "0") return words;
  const options = words.slice(4).map((word) => String(word).toLowerCase());
  const isAbsolute = options.includes("absttl");
  const time = moved(words[2], isAbsolute ? "pxat" : "px", nowMs);
  return isAbsolute ? words.with(2, time) : [...words.with(2, time), "ABSTTL"];
}

/** @param nowMs - For relative times, which only sources before Redis 7.0 send. */
export function withMovedExpiry(words: readonly Buffer[], nowMs: number): readonly Word[] {
  const name = String(words[0]).toLowerCase();
  if (name === "set") return movedOption(words, 3, nowMs);
  if (name === "getex") return movedOption(words, 2, nowMs);
  if (name === "restore") return movedRestore(words, nowMs);
  const unit = expiring[name];
  if (unit === undefined || words.length < 3) return words;
  const time = moved(words[2] as Word, unit, nowMs);
  if (name.endsWith("setex")) return ["SET", words[1] as Word, words[3] as Word, "PXAT", time];
  return ["PEXPIREAT", words[1] as Word, time, ...words.slice(3)];
}
