/**
 * Parses the text of one setting. Errors never repeat the text, because it may be a secret.
 * @module
 */

import { formatDuration, parseDuration } from "../base/duration.ts";
import { StrongroomError } from "../base/errors.ts";
import { givenDestination, givenPath, textProblem } from "../platform/process/given-path.ts";
import type {
  CountSetting,
  DurationSetting,
  ListSetting,
  Setting,
  SettingValue,
  SizeSetting,
  TextSetting,
} from "../settings/spec.ts";

/**
 * The units of redis.conf. Units without `b` are powers of 1000, and units with `b` are powers of
 * 1024.
 */
const units: Readonly<Record<string, number>> = {
  "": 1,
  b: 1,
  k: 1000,
  kb: 1024,
  m: 1000 ** 2,
  mb: 1024 ** 2,
  g: 1000 ** 3,
  gb: 1024 ** 3,
};

/**
 * The source of a value, for error messages, such as `--port`, `STRONGROOM_PORT` or `file.conf:3`.
 */
export type Origin = string;

/** The error for an invalid setting, with its source. */
export function invalid(origin: Origin, problem: string): StrongroomError {
  return new StrongroomError("CONFIG_INVALID", `${origin}: ${problem}`);
}

function bounded(origin: Origin, value: number, row: CountSetting | SizeSetting): number {
  if (!Number.isSafeInteger(value) || value < row.min || value > row.max)
    throw invalid(origin, `must be from ${row.min} to ${row.max}`);
  return value;
}

function parseSize(origin: Origin, text: string, row: SizeSetting): number {
  const match = /^(\d{1,16})\s*([a-z]{0,2})$/i.exec(text.trim());
  const unit = match === null ? undefined : units[match[2].toLowerCase()];
  if (match === null || unit === undefined)
    throw invalid(origin, "must be a size in bytes, such as 268435456, 256mb or 1gb");
  return bounded(origin, Number(match[1]) * unit, row);
}

function boundedDuration(origin: Origin, text: string, row: DurationSetting): number {
  const { min, max, retention } = row;
  if (retention && !/\d\s*[shd]$/.test(text.trim()))
    throw invalid(
      origin,
      "needs the unit d, h or s, as in 30d, because it decides what is deleted",
    );
  const ms = parseDuration(text);
  if (ms >= min && ms <= max) return ms;
  const range = `from ${formatDuration(min)} to ${formatDuration(max)}`;
  throw invalid(origin, `must be ${range}, with the unit ${retention ? "s" : "ms, s, m"}, h or d`);
}

function plain(origin: Origin, text: string): string {
  const problem = textProblem(text);
  if (problem !== null) throw invalid(origin, problem);
  return text;
}

function parseText(origin: Origin, text: string, row: TextSetting, home?: string): string {
  if (text === "" && row.default !== "") throw invalid(origin, "must not be empty");
  if (text.includes("\0")) throw invalid(origin, "must not contain a zero byte");
  if (row.secret === true || text === row.default || text === row.off) return text;
  if (row.placeholder === "place") return givenDestination(text, origin, home);
  return isPathName(row.placeholder) ? givenPath(text, origin, home) : plain(origin, text);
}

/** True if a flag's or a setting's placeholder stands for a path. */
export function isPathName(placeholder: string): boolean {
  return ["path", "file", "dir", "directory"].includes(placeholder);
}

function parseSwitch(origin: Origin, text: string): boolean {
  const word = text.trim().toLowerCase();
  if (["on", "yes", "true", "1"].includes(word)) return true;
  if (["off", "no", "false", "0"].includes(word)) return false;
  throw invalid(origin, "must be on or off");
}

/** @throws CONFIG_INVALID with the source and the expected form. */
export function parseSetting(
  row: Setting,
  text: string,
  origin: Origin,
  home?: string,
): SettingValue {
  switch (row.kind) {
    case "size":
      return parseSize(origin, text, row);
    case "count":
      if (!/^\d{1,16}$/.test(text.trim())) throw invalid(origin, "must be a whole number");
      return bounded(origin, Number(text), row);
    case "duration":
      return boundedDuration(origin, text, row);
    case "switch":
      return parseSwitch(origin, text);
    case "choice":
      if (!row.choices.includes(text))
        throw invalid(origin, `must be one of ${row.choices.join(", ")}`);
      return text;
    case "list":
      return parseList(origin, [text], row);
    case "text":
      return parseText(origin, text, row, home);
  }
}

/** Parses a comma-separated list. Empty values are an error. */
export function parseList(
  origin: Origin,
  texts: readonly string[],
  { redis, choices }: ListSetting,
): readonly string[] {
  const separator = redis === true ? /\s*,\s*|\s+/ : ",";
  const values = texts.flatMap((text) => text.trim().split(separator)).map((text) => text.trim());
  if (values.some((value) => value === ""))
    throw invalid(origin, "must not contain an empty value");
  if (choices !== undefined && values.some((value) => !choices.includes(value)))
    throw invalid(origin, `may contain only ${choices.join(", ")}`);
  return values.map((value) => plain(origin, value));
}
