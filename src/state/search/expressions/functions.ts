/**
 * The functions of APPLY and FILTER. Unless noted otherwise, a result is missing if one of the
 * arguments is missing. See https://redis.io/docs/latest/develop/ai/search-and-query/advanced-concepts/aggregations/
 * @module
 */
import type { Budget } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { metresFrom, type Point, parsePoint } from "../text/numbers.ts";
import { caseByteUnits, toLowerCase, toUpperCase } from "../text/tokenizer.ts";
import { dateOf, dayOfYear, formatTime, parseTime } from "./dates.ts";
import { bytesOfValue, numberOrNaN, toNumber, toText, type Value } from "./values.ts";

interface BuiltInFunction {
  readonly argumentsMin: number;
  readonly argumentsMax: number;
  /** True if the function is also called with missing values. */
  readonly acceptsNull?: true;
  /** The caller has charged for reading the arguments once. @throws CommandError */
  call(values: readonly Value[], budget: Budget): Value;
}

/** Maximum length of a string that `format` builds, and of a time format. */
const formattedBytesMax = 16 << 20;
const timeFormatBytesMax = 256;
/** Parts of a longer string are copied. */
const sharedBytesMax = 128;
/** The cost of one step that creates a string. */
const stepUnits = 30;

function define(min: number, max: number, call: BuiltInFunction["call"]): BuiltInFunction {
  return { argumentsMin: min, argumentsMax: max, call };
}

const numeric = (compute: (value: number) => number): BuiltInFunction =>
  define(1, 1, ([value]) => compute(numberOrNaN(value)));

const textual = (compute: (text: string) => Value): BuiltInFunction =>
  define(1, 1, ([value]) => compute(toText(value)));

function caseConversion(convert: (text: string) => string): BuiltInFunction {
  return define(1, 1, ([value], budget) => {
    const text = toText(value);
    budget.pay(text.length * caseByteUnits);
    return convert(text);
  });
}

/** A function of a time in seconds since 1970. It returns null for any other value. */
function temporal(compute: (date: Date) => number): BuiltInFunction {
  return define(1, 1, ([value]) => {
    const date = dateOf(numberOrNaN(value));
    return date.getTime() >= 0 ? compute(date) : null;
  });
}

const roundedDown = (seconds: number): BuiltInFunction =>
  temporal((date) => Math.floor(date.getTime() / 1000 / seconds) * seconds);

/** Counts occurrences, including overlapping ones. */
function contains([text, part]: readonly Value[], budget: Budget): number {
  const haystack = toText(text);
  const needle = toText(part);
  // The search takes quadratic time in the worst case.
  budget.pay((haystack.length * (needle.length + 4)) / 4);
  if (needle === "") return haystack.length + 1;
  let count = 0;
  for (let at = haystack.indexOf(needle); at >= 0; at = haystack.indexOf(needle, at + 1)) count++;
  return count;
}

/** A slice keeps its whole string in memory, which a cursor would not account for. */
function detached(slice: string, whole: string): string {
  return whole.length <= sharedBytesMax ? slice : Buffer.from(slice, "latin1").toString("latin1");
}

/** A negative offset counts from the end. A length of -1 means the rest of the string. */
function substring([value, offset, length]: readonly Value[]): string {
  const text = toText(value);
  const rest = text.slice(toNumber(offset));
  const count = Math.trunc(toNumber(length));
  return detached(count === -1 ? rest : rest.slice(0, count), text);
}

function format([template, ...values]: readonly Value[], budget: Budget): string {
  const pattern = toText(template);
  budget.pay(pattern.length * stepUnits);
  if (values.reduce<number>((sum, value) => sum + bytesOfValue(value), 0) > formattedBytesMax)
    throw new CommandError("ERR the result of format is too long");
  let next = 0;
  return pattern.replace(/%([\s\S]?)/g, (_, letter: string) => {
    if (letter === "%") return "%";
    if (letter !== "s") throw new CommandError("Unknown format specifier passed");
    if (next === values.length) throw new CommandError("Not enough arguments for format");
    const value = values[next++];
    return value === null ? "(null)" : toText(value);
  });
}

/** Splits at any of the separators, and strips the given characters from each part. */
function split([value, separators = ",", strip = " "]: readonly Value[], budget: Budget): Value {
  const text = toText(value);
  budget.pay((text.length + toText(separators).length + toText(strip).length) * stepUnits);
  const isSeparator = new Set(toText(separators));
  const isStripped = new Set(toText(strip));
  const parts: string[] = [];
  for (let from = 0, at = 0; at <= text.length; at++) {
    if (at < text.length && !isSeparator.has(text[at])) continue;
    let to = at;
    while (from < to && isStripped.has(text[from])) from++;
    while (to > from && isStripped.has(text[to - 1])) to--;
    if (to > from) parts.push(detached(text.slice(from, to), text));
    from = at + 1;
  }
  return parts;
}

function timeFormatOf(value: Value, budget: Budget): string {
  const text = toText(value);
  if (text.length > timeFormatBytesMax) throw new CommandError("ERR the time format is too long");
  budget.pay(20 * stepUnits * text.length);
  return text;
}

/** Each of the two points is either one "longitude,latitude" string or two numbers. */
function geoDistance(values: readonly Value[]): number {
  const rest = [...values];
  const takePoint = (): Point => {
    const first = rest.shift() ?? null;
    const point = typeof first === "string" ? parsePoint(first) : null;
    return point ?? [numberOrNaN(first), numberOrNaN(rest.shift() ?? null)];
  };
  const origin = takePoint();
  return Math.round(metresFrom(origin, ...takePoint()) * 100) / 100;
}

export const builtInFunctions: ReadonlyMap<string, BuiltInFunction> = new Map(
  Object.entries({
    exists: { ...define(1, 1, ([value]) => Number(value !== null)), acceptsNull: true as const },
    to_number: define(1, 1, ([value]) => toNumber(value)),
    to_str: textual((text) => text),

    abs: numeric(Math.abs),
    ceil: numeric(Math.ceil),
    floor: numeric(Math.floor),
    exp: numeric(Math.exp),
    log: numeric(Math.log),
    log2: numeric(Math.log2),
    sqrt: numeric(Math.sqrt),

    lower: caseConversion(toLowerCase),
    upper: caseConversion(toUpperCase),
    strlen: textual((text) => text.length),
    startswith: define(2, 2, ([text, start]) => Number(toText(text).startsWith(toText(start)))),
    contains: define(2, 2, contains),
    substr: define(3, 3, substring),
    format: { ...define(1, Infinity, format), acceptsNull: true as const },
    split: define(1, 3, split),

    timefmt: define(1, 2, ([time, pattern = "%FT%TZ"], budget) =>
      formatTime(numberOrNaN(time), timeFormatOf(pattern, budget)),
    ),
    parsetime: define(2, 2, ([text, pattern], budget) =>
      parseTime(toText(text), timeFormatOf(pattern, budget)),
    ),
    minute: roundedDown(60),
    hour: roundedDown(3600),
    day: roundedDown(86_400),
    month: temporal((date) => Date.UTC(date.getUTCFullYear(), date.getUTCMonth()) / 1000),
    dayofweek: temporal((date) => date.getUTCDay()),
    dayofmonth: temporal((date) => date.getUTCDate()),
    dayofyear: temporal(dayOfYear),
    monthofyear: temporal((date) => date.getUTCMonth()),
    year: temporal((date) => date.getUTCFullYear()),

    geodistance: define(2, 4, geoDistance),
  }),
);
