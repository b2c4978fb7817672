/**
 * Shows the values of settings in the form in which a user would write them.
 * @module
 */
import { formatDuration } from "../base/duration.ts";
import { gibibyte, mebibyte, type Setting, type SettingValue } from "./spec.ts";

/** A value as CONFIG GET shows it. As in Redis, a size has no unit, and a switch is yes or no. */
export function configText(row: Setting, value: SettingValue | undefined): string {
  if (value === undefined) return "";
  if (row.secret === true) return "(hidden)";
  if (row.kind === "duration") return formatDuration(value as number);
  if (row.kind === "switch") return value ? "yes" : "no";
  return [value].flat().join(" ");
}

function sizeText(bytes: number): string {
  if (bytes === 0 || bytes % mebibyte !== 0) return String(bytes);
  return bytes % gibibyte === 0 ? `${bytes / gibibyte}gb` : `${bytes / mebibyte}mb`;
}

/** The default as `--help` and the reference page show it, or "" if there is none. */
export function defaultText(row: Setting): string {
  if (row.defaultText !== undefined) return row.defaultText;
  if (row.kind === "switch") return row.default ? "on" : "off";
  if (row.kind === "size" && row.default !== undefined) return sizeText(row.default);
  return configText(row, row.default);
}
