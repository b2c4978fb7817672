/**
 * Shifts the expiry times in the source's commands, as explained in times.ts. The source sends a
 * DEL or an HDEL for each key or field that expires.
 * @module
 */
import type { Word } from "../../resp/requests.ts";
import { expireAtMax } from "../../state/commands/expiry.ts";
import { decodeTimedHash } from "../../state/commands/rdb/loading.ts";
import { isPayload, versionIn } from "../../state/commands/rdb/payload.ts";
import { timedHashPayload, timedLayoutOf } from "../../state/commands/rdb/timed-hash.ts";
import { fieldExpireAtMax } from "../../state/keyspace/pages/field-value.ts";
import { keptTime, shiftedTime } from "../times.ts";

interface Shifting {
  /** Used for relative times, which only sources older than Redis 7.0 send. */
  readonly nowMs: number;
  /** Called for a time that the target cannot store. */
  shortened(): void;
}

type Words = readonly Word[];

/** Options that take a time: the unit in milliseconds, and whether the time is relative. */
const units: ReadonlyMap<string, readonly [ms: number, isRelative: boolean]> = new Map([
  ["ex", [1000, true]],
  ["px", [1, true]],
  ["exat", [1000, false]],
  ["pxat", [1, false]],
]);

/** Commands whose second argument is an expiry. The variants for fields start with an h. */
const expiring: ReadonlyMap<string, string> = new Map([
  ["expire", "ex"],
  ["pexpire", "px"],
  ["expireat", "exat"],
  ["pexpireat", "pxat"],
  ["setex", "ex"],
  ["psetex", "px"],
]);

const option = (word: Word | undefined): string =>
  word === undefined || word.length > 8 ? "" : String(word).toLowerCase();

function shiftedAt(at: number, max: number, shifting: Shifting): number {
  const kept = keptTime(at, max);
  if (kept < at) shifting.shortened();
  return shiftedTime(kept);
}

function moved(time: Word, unit: string, shifting: Shifting, max = expireAtMax): string {
  const [ms, isRelative] = units.get(unit) as readonly [number, boolean];
  return String(
    shiftedAt(Number(String(time)) * ms + (isRelative ? shifting.nowMs : 0), max, shifting),
  );
}

/**
 * @param width - The number of words per field in a hash command, whose options may follow the
 *   fields.
 */
function shiftedOption(words: Words, from: number, shifting: Shifting, width = 0): Words {
  const places: number[] = [];
  for (let at = from; at + 1 < words.length; at++) {
    const name = option(words[at]);
    if (units.has(name)) places.push(at++);
    else if (name === "fields") at += 1 + width * Math.max(0, Number(String(words[at + 1])));
    else if (/^ifd?(eq|ne)$/.test(name)) at++;
  }
  // If there are several times, the last one applies.
  const last = places.pop();
  if (last === undefined) return words;
  const max = width > 0 ? fieldExpireAtMax : expireAtMax;
  const time = moved(words[last + 1], option(words[last]), shifting, max);
  const isReplaced = (at: number): boolean => places.includes(at) || places.includes(at - 1);
  return words.toSpliced(last, 2, "PXAT", time).filter((_, at) => !isReplaced(at));
}

function shiftedPayload(payload: Buffer, shifting: Shifting): Buffer {
  const isTimed = isPayload(payload) && timedLayoutOf(payload[0], versionIn(payload)) !== null;
  const hash = isTimed ? decodeTimedHash(payload) : null;
  if (hash === null) return payload;
  const expiries = hash.expiries.map((at) => at && shiftedAt(at, fieldExpireAtMax, shifting));
  return timedHashPayload({ ...hash, expiries }, false, "redis");
}

/** RESTORE key ttl payload [REPLACE] [ABSTTL] … */
function shiftedRestore(given: readonly Buffer[], shifting: Shifting): Words {
  const words: Words = ["RESTORE", ...given.slice(1).with(2, shiftedPayload(given[3], shifting))];
  if (String(words[2]) === "0") return words;
  const isAbsolute = words.slice(4).some((word) => option(word) === "absttl");
  const time = moved(words[2], isAbsolute ? "pxat" : "px", shifting);
  return isAbsolute ? words.with(2, time) : [...words.with(2, time), "ABSTTL"];
}

/**
 * The source sends only commands that changed something, so any condition was true, unless there
 * are several fields. In the target it might be false, if one time is shifted and the other is not.
 */
function shiftedFields(words: Words, unit: string, shifting: Shifting): Words {
  const fieldsAt = words.findIndex((word, n) => n > 2 && option(word) === "fields");
  const isSingle = fieldsAt > 0 && String(words[fieldsAt + 1]) === "1";
  const rest = isSingle ? words.slice(fieldsAt, fieldsAt + 3) : words.slice(3);
  return ["HPEXPIREAT", words[1], moved(words[2], unit, shifting, fieldExpireAtMax), ...rest];
}

export function withShiftedExpiry(words: readonly Buffer[], shifting: Shifting): Words {
  if (words.length < 3) return words;
  const name = String(words[0]).toLowerCase();
  if (name === "set") return shiftedOption(words, 3, shifting);
  if (name === "getex") return shiftedOption(words, 2, shifting);
  if (name === "msetex") return shiftedOption(words, 2 + 2 * Number(String(words[1])), shifting);
  if (name === "hsetex") return shiftedOption(words, 2, shifting, 2);
  if (name === "hgetex") return shiftedOption(words, 2, shifting, 1);
  if (name.startsWith("restore") && words.length > 3) return shiftedRestore(words, shifting);
  const isField = name.startsWith("h");
  const unit = expiring.get(isField ? name.slice(1) : name);
  if (unit === undefined) return words;
  if (isField) return shiftedFields(words, unit, shifting);
  const time = moved(words[2], unit, shifting);
  if (name.endsWith("setex")) return ["SET", words[1], words[3] ?? "", "PXAT", time];
  return ["PEXPIREAT", words[1], time];
}
