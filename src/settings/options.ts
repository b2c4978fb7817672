/**
 * The options of a node, which derive from the rows of the settings table that have `node`. An
 * option has the name of its setting in camel case, followed by `Ms` if it is a duration. For
 * example, `cache-bytes` becomes `cacheBytes`, and `scrub-interval` becomes `scrubIntervalMs`.
 * @module
 */
import { type CamelCase, camelCase } from "./spec.ts";
import { type SettingName, type SettingValues, settingsWith, settingTable } from "./table.ts";

type Table = typeof settingTable;

type NodeSettingName = {
  [Name in SettingName]: Table[Name] extends { readonly node: true } ? Name : never;
}[SettingName];

type OptionName<Name extends SettingName> = Table[Name] extends { readonly kind: "duration" }
  ? `${CamelCase<Name>}Ms`
  : CamelCase<Name>;

/** The library and the tests may omit an option. `settingOf` then supplies its default. */
export type SettingOptions = {
  readonly [Name in NodeSettingName as OptionName<Name>]?: SettingValues[Name] | undefined;
};

const optionNames = new Map(
  settingsWith("node").map((name) => {
    const unit = settingTable[name].kind === "duration" ? "Ms" : "";
    return [name, `${camelCase(name)}${unit}` as keyof SettingOptions];
  }),
);

export function isNodeSetting(name: string): name is NodeSettingName {
  return optionNames.has(name as SettingName);
}

/** Has no property whose value is undefined, so it can be spread over defaults. */
export type GivenOptions = { [Name in keyof SettingOptions]?: NonNullable<SettingOptions[Name]> };

/** @param given - Returns the parsed value of a setting, or undefined if it has none. */
export function settingOptionsOf(given: (name: SettingName) => unknown): GivenOptions {
  const entries = [...optionNames].map(([name, option]) => [option, given(name)]);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

/** The value with which the node was started, or else the default from the table. */
export function settingOf<Name extends NodeSettingName>(
  options: SettingOptions,
  name: Name,
): SettingValues[Name] {
  const given = options[optionNames.get(name) as keyof SettingOptions];
  return (given ?? settingTable[name].default) as SettingValues[Name];
}
