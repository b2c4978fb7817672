/**
 * Creates a command line flag for each row of the settings table.
 * @module
 */
import { type Command, Option } from "commander";
import { camelCase, environmentName, type Setting } from "../settings/spec.ts";
import { settingNames, settingSections } from "../settings/table.ts";
import { defaultText } from "../settings/text.ts";

export const basicsHeading = "Basics:";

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

function describe(row: Setting): string {
  const notes = [
    ...(row.kind === "list" ? ["repeatable"] : []),
    ...(defaultText(row) === "" ? [] : [`default ${defaultText(row)}`]),
  ];
  return notes.length === 0 ? row.help : `${row.help} (${notes.join(", ")})`;
}

/** The flag of a setting. `resolveSettings` checks its value, and the last one wins. */
export class SettingFlag extends Option {}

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
  for (const [heading, rows] of Object.entries(settingSections))
    for (const [name, row] of Object.entries<Setting>(rows)) {
      const option = new SettingFlag(`--${name}${argumentOf(row)}`, describe(row));
      if (row.kind === "list") option.argParser(collect);
      if (row.hidden === true || !isShown(name)) option.hideHelp();
      if (hasSections) option.helpGroup(`${heading}:`);
      command.addOption(option);
    }
}

/** The values from the command line, keyed by setting name. */
export function givenFlags(options: Record<string, unknown>): Record<string, string | string[]> {
  const given: Record<string, string | string[]> = {};
  for (const name of settingNames) {
    const value = options[camelCase(name)];
    if (value === true) given[name] = "on";
    else if (typeof value === "string" || Array.isArray(value)) given[name] = value;
  }
  return given;
}

/** Explains in `--help` how to set a flag in the environment or in a file. */
export const sourcesHelp = `Flags override the environment (${environmentName("cache-bytes")} for \
--cache-bytes),
which overrides the file of --config (lines \`name value\`, or one JSON object).
KEKs from all three are combined. A secret can also be read from a file:
${environmentName("requirepass")}_FILE=/run/secrets/password. Each line of redis.conf
works as a flag, as with redis-server: --save 60 1 --loglevel warning.`;
