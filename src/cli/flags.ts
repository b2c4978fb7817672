/**
 * Creates a command line flag for each row of the settings table.
 * @module
 */
import { type Command, Option } from "commander";
import { formatDuration } from "../base/duration.ts";
import { bySection } from "./settings/sections.ts";
import { environmentName, type Setting } from "./settings/spec.ts";
import { settingNames, settingTable } from "./settings/table.ts";

const sections = bySection(settingNames);

function argumentOf(row: Setting): string {
  switch (row.kind) {
    case "size":
      return " <bytes>";
    case "count":
      return " <n>";
    case "duration":
      return " <time>";
    case "switch":
      return " [on|off]";
    case "choice":
      return ` <${row.choices.length > 3 ? "word" : row.choices.join("|")}>`;
    case "text":
    case "list":
      return ` <${row.placeholder}>`;
  }
}

function defaultOf(row: Setting): string {
  if (row.defaultText !== undefined) return row.defaultText;
  if (row.kind === "list") return row.default.length === 0 ? "" : row.default.join(",");
  if (row.kind === "duration" && row.default !== undefined) return formatDuration(row.default);
  if (row.kind === "switch") return row.default ? "on" : "off";
  return row.default === undefined ? "" : String(row.default);
}

function describe(row: Setting): string {
  const notes = [
    ...(row.kind === "list" ? ["repeatable"] : []),
    ...(defaultOf(row) === "" ? [] : [`default ${defaultOf(row)}`]),
  ];
  return notes.length === 0 ? row.help : `${row.help} (${notes.join(", ")})`;
}

/** Parses a flag that may be repeated. */
export function collect(value: string, before: string[] | undefined): string[] {
  return [...(before ?? []), value];
}

/**
 * Adds a flag for each setting. The values remain strings; `resolveSettings` parses and checks
 * them.
 * @param isShown - False for a flag that the command accepts, but does not list in its help.
 */
export function addSettingFlags(
  command: Command,
  isShown = (_name: string): boolean => true,
): void {
  // A short list needs no headings.
  const hasSections = settingNames.every(isShown);
  for (const [heading, names] of sections)
    for (const name of names) {
      const row: Setting = settingTable[name];
      const option = new Option(`--${name}${argumentOf(row)}`, describe(row));
      if (row.kind === "list") option.argParser(collect);
      if (row.hidden === true || !isShown(name)) option.hideHelp();
      if (hasSections) option.helpGroup(heading);
      command.addOption(option);
    }
}

/** The values from the command line, keyed by setting name. */
export function givenFlags(options: Record<string, unknown>): Record<string, string | string[]> {
  const given: Record<string, string | string[]> = {};
  for (const name of settingNames) {
    const attribute = name.replace(/-([a-z])/g, (_match, letter: string) => letter.toUpperCase());
    const value = options[attribute];
    if (value === true) given[name] = "on";
    else if (typeof value === "string" || Array.isArray(value)) given[name] = value;
  }
  return given;
}

/** Explains in `--help` how to set a flag in the environment or in a file. */
export const sourcesHelp = `You can also set every flag in the environment (for --cache-bytes: \
${environmentName("cache-bytes")}) or
in the file of --config, as lines \`name value\` or as one JSON object.
Flags override the environment, which overrides the file. KEKs from all three are combined.
A secret can also be read from a file: ${environmentName("requirepass")}_FILE=/run/secrets/password.
Each line of redis.conf works as a flag, as with redis-server: --save 60 1 --loglevel warning.`;
