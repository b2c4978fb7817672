/**
 * Validates the options of the library's `open` against the table of settings, and converts them.
 * Hazard: a JavaScript program can pass anything, and a node with an invalid size would halt later.
 * @module
 */

import { types } from "node:util";
import { formatDuration, parseDuration } from "../base/duration.ts";
import { StrongroomError } from "../base/errors.ts";
import { cacheProblem } from "../base/memory-budget.ts";
import { readOptions } from "../base/options.ts";
import { isKekSpec, kekForms } from "../crypto/kek/spec.ts";
import { bulkLimitName } from "../servers/redis/config/group.ts";
import { effective } from "../servers/redis/config/parameters.ts";
import { storedNames } from "../servers/redis/config/starting-node.ts";
import { type GivenOptions, settingOptionsOf } from "../settings/options.ts";
import { camelCase, type DurationSetting, dayMs, type Setting } from "../settings/spec.ts";
import { type SettingName, settingsWith, settingTable } from "../settings/table.ts";
import { resolveSettings, type Settings } from "./resolve.ts";
import { parseTime } from "./time.ts";

const known = new Map<string, Setting>([
  ...settingsWith("library").map((name) => [camelCase(name), settingTable[name]] as const),
  ["temporary", { kind: "switch", default: false, help: "" }],
  ["worker", { kind: "switch", default: true, help: "" }],
]);

function givenIn(options: object, name: SettingName): unknown {
  return (options as Record<string, unknown>)[camelCase(name)];
}

/** Like `givenIn`, with durations in milliseconds. */
function valueIn(options: object, name: SettingName): unknown {
  const value = givenIn(options, name);
  const isDuration = settingTable[name].kind === "duration" && typeof value === "string";
  return isDuration ? msOf(value) : value;
}

/** The options of `open` that are passed to the node. Call `checkOpenOptions` first. */
export function nodeOptionsOf(options: object): GivenOptions {
  return settingOptionsOf((name) => valueIn(options, name));
}

/** The options of `open` that are stored with the data, by their names in CONFIG. */
export function parametersOf(options: object): Map<string, string> {
  const parameters = new Map<string, string>();
  for (const setting of settingsWith("library")) {
    const name = setting === "value-bytes-max" ? bulkLimitName : setting;
    const value = givenIn(options, setting);
    if (value !== undefined && storedNames.includes(name)) parameters.set(name, String(value));
  }
  return parameters;
}

/** The options of `open` as settings of `serve`, with the defaults for all others. */
export function settingsOfOptions(options: object): Settings {
  const { settings } = resolveSettings({ flags: {}, environment: {} });
  const given = settingsWith("library").map((name) => [name, valueIn(options, name)]);
  return { ...settings, ...Object.fromEntries(given.filter(([, value]) => value !== undefined)) };
}

function msOf(value: string | number): number {
  return typeof value === "string" ? parseDuration(value) : value;
}

/** A number means milliseconds here and seconds for `serve`, so a string must name its unit. */
function expectedDuration({ min, max, retention }: DurationSetting, value: unknown): string | null {
  const isText =
    typeof value === "string" && (retention ? /\d\s*[shd]$/ : /^0$|[a-z]$/).test(value);
  const ms = isText || typeof value === "number" ? msOf(value) : Number.NaN;
  if (ms >= (retention && !isText ? dayMs : min) && ms <= max) return null;
  const range = `from ${formatDuration(min)} to ${formatDuration(max)}`;
  return retention
    ? `${range}, as a string such as "30d" (unit d, h or s), or at least a day in milliseconds`
    : `${range}, in milliseconds or as a string with a unit, such as "5m"`;
}

/** Returns a description of the expected form if the value is invalid, otherwise null. */
function expectedOf(setting: Setting, value: unknown): string | null {
  switch (setting.kind) {
    case "duration":
      return expectedDuration(setting, value);
    case "size":
    case "count": {
      const { min, max } = setting;
      const fits = typeof value === "number" && Number.isInteger(value);
      const unit = setting.kind === "size" ? "a number of bytes" : "an integer";
      return fits && value >= min && value <= max ? null : `${unit} from ${min} to ${max}`;
    }
    case "switch":
      return typeof value === "boolean" ? null : "true or false";
    case "choice":
      return setting.choices.includes(value as string) ? null : setting.choices.join(" or ");
    case "text":
      return typeof value === "string" && value !== "" ? null : "a non-empty string";
    case "list": {
      const fits = Array.isArray(value) && value.every((one) => typeof one === "string");
      return fits ? null : "an array of strings";
    }
  }
}

function refuse(text: string): never {
  throw new StrongroomError("CONFIG_INVALID", text);
}

/** A smaller limit was meant in another unit, and would evict or refuse almost every key. */
const maxmemoryBytesMin = 1_000_000;

/**
 * @param memoryBytes - Memory of the machine or container.
 * @returns a plain copy of the options, without those that are undefined.
 * @throws CONFIG_INVALID. The error does not quote the value, which may be a secret.
 */
export function checkOpenOptions<Options>(options: Options, memoryBytes: number): Options {
  const given = readOptions("open", options, [...known.keys()]);
  if (given.temporary !== true && given.dataDir === undefined)
    refuse("open needs an object with the option dataDir, or with temporary: true");
  if (given.temporary === true && (given.dataDir ?? given.stateDir) !== undefined)
    refuse("a temporary database has its own dataDir and stateDir, and deletes them");
  if (given.temporary === true && given.backup !== undefined && given.kek === undefined)
    refuse("the backup of a temporary database needs kek, or it could never be restored");
  checkValues(given, memoryBytes);
  const { maxmemory = 0 } = given as { maxmemory?: number };
  if (maxmemory > 0 && maxmemory < maxmemoryBytesMin)
    refuse(`maxmemory is in bytes, and must be 0 or at least ${maxmemoryBytesMin}`);
  const events = given.notifyKeyspaceEvents as string | undefined;
  const taken = effective["notify-keyspace-events"](events ?? "");
  if ("error" in taken) refuse(`notifyKeyspaceEvents: ${taken.error}`);
  return given as Options;
}

/** The options of the functions that read a backup, other than those shared with `open`. */
const ofBackups: Readonly<Record<string, Setting>> = {
  timeline: { kind: "text", placeholder: "", default: undefined, help: "" },
  expect: { kind: "text", placeholder: "", default: undefined, help: "" },
  applyErasures: { kind: "list", placeholder: "", default: [], help: "" },
  ignoreErasures: { kind: "list", placeholder: "", default: [], help: "" },
  accept: { kind: "list", placeholder: "", default: [], help: "" },
  retryFor: { kind: "duration", min: 0, max: 86_400_000, default: undefined, help: "" },
  full: { kind: "switch", default: false, help: "" },
  time: { kind: "count", min: 0, max: 8.64e15, default: undefined, help: "" },
};

/**
 * Checks the options of a function that reads a backup.
 * @param names - The required and the optional options. It also takes `backup`, `kek`,
 *   `backupEndpoint`, `backupAddressing` and `retryFor`.
 * @returns a plain copy of the options, with `time` in milliseconds.
 * @throws CONFIG_INVALID.
 */
export function checkBackupOptions<Options>(
  caller: string,
  options: Options,
  names: { readonly needed?: readonly string[]; readonly others?: readonly string[] },
  memoryBytes: number,
): Options & { readonly time?: number } {
  const needed = ["backup", "kek", ...(names.needed ?? [])];
  const optional = ["backupEndpoint", "backupAddressing", "retryFor"];
  const given = readOptions(caller, options, [...needed, ...optional, ...(names.others ?? [])]);
  for (const name of needed)
    if (given[name] === undefined) refuse(`${caller} needs an object with the option ${name}`);
  if (types.isDate(given.time)) given.time = given.time.getTime();
  if (typeof given.time === "string") given.time = parseTime("time", given.time);
  checkValues(given, memoryBytes);
  return given as Options & { readonly time?: number };
}

function checkValues(given: Record<string, unknown>, memoryBytes: number): void {
  if (typeof given.kek === "string") given.kek = [given.kek];
  for (const [name, value] of Object.entries(given)) {
    const expected = expectedOf(known.get(name) ?? ofBackups[name], value);
    if (expected !== null) refuse(`${name} must be ${expected}`);
  }
  const { kek = [], cacheBytes = 0 } = given as { kek?: string[]; cacheBytes?: number };
  if (!kek.every(isKekSpec)) refuse(`kek must be one of ${kekForms}`);
  const problem = cacheProblem(cacheBytes, memoryBytes);
  if (problem !== null) refuse(`cacheBytes is too large: ${problem}`);
}
