/**
 * Validates the options of the library's `open` against the table of settings, and converts them.
 * Hazard: a JavaScript program can pass anything, and a node with an invalid size would halt later.
 * @module
 */
import { formatDuration, parseDuration } from "../../base/duration.ts";
import { StrongroomError } from "../../base/errors.ts";
import { cacheProblem } from "../../base/memory-budget.ts";
import { isKekSpec, kekForms } from "../../crypto/kek/spec.ts";
import { bulkLimitName } from "../../servers/redis/config/group.ts";
import { effective } from "../../servers/redis/config/parameters.ts";
import { storedNames } from "../../servers/redis/config/starting-node.ts";
import { type GivenOptions, settingOptionsOf } from "../../settings/options.ts";
import { camelCase, type Setting } from "../../settings/spec.ts";
import { type SettingName, settingsWith, settingTable } from "../../settings/table.ts";
import { resolveSettings, type Settings } from "./resolve.ts";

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

/** Returns a description of the expected form if the value is invalid, otherwise null. */
function expectedOf(setting: Setting, value: unknown): string | null {
  switch (setting.kind) {
    case "duration": {
      const { min, max } = setting;
      const ms = typeof value === "string" || typeof value === "number" ? msOf(value) : Number.NaN;
      const range = `from ${formatDuration(min)} to ${formatDuration(max)}`;
      return ms >= min && ms <= max
        ? null
        : `${range}, in milliseconds or as a string such as "5m"`;
    }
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

/**
 * @param memoryBytes - Memory of the machine or container.
 * @throws CONFIG_INVALID. The error does not quote the value, which may be a secret.
 */
export function checkOpenOptions(options: unknown, memoryBytes: number): void {
  const given: Record<string, unknown> = typeof options === "object" ? { ...options } : {};
  if (given.temporary !== true && given.dataDir === undefined)
    refuse("open needs an object with the option dataDir, or with temporary: true");
  if (given.temporary === true && (given.dataDir ?? given.stateDir) !== undefined)
    refuse("a temporary database has its own dataDir and stateDir, and deletes them");
  if (given.temporary === true && given.backup !== undefined && given.kek === undefined)
    refuse("the backup of a temporary database needs kek, or it could never be restored");
  checkValues("open", given, known, memoryBytes);
  const events = given.notifyKeyspaceEvents as string | undefined;
  const taken = effective["notify-keyspace-events"](events ?? "");
  if ("error" in taken) refuse(`notifyKeyspaceEvents: ${taken.error}`);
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
 * @throws CONFIG_INVALID.
 */
export function checkBackupOptions(
  caller: string,
  options: object,
  names: { readonly needed?: readonly string[]; readonly others?: readonly string[] },
  memoryBytes: number,
): void {
  const given: Record<string, unknown> = { ...options };
  const needed = ["backup", "kek", ...(names.needed ?? [])];
  for (const name of needed)
    if (given[name] === undefined) refuse(`${caller} needs an object with the option ${name}`);
  const optional = ["backupEndpoint", "backupAddressing", "retryFor"];
  const all = [...needed, ...optional, ...(names.others ?? [])];
  const settings = all.map((name) => [name, known.get(name) ?? ofBackups[name]] as const);
  checkValues(caller, given, new Map(settings), memoryBytes);
}

function checkValues(
  caller: string,
  given: Record<string, unknown>,
  settings: ReadonlyMap<string, Setting>,
  memoryBytes: number,
): void {
  if (typeof given.kek === "string") given.kek = [given.kek];
  for (const [name, value] of Object.entries(given)) {
    const setting = settings.get(name);
    if (setting === undefined)
      refuse(`${caller} has no option ${name}; it has ${[...settings.keys()].join(", ")}`);
    const expected = value === undefined ? null : expectedOf(setting, value);
    if (expected !== null) refuse(`${name} must be ${expected}`);
  }
  const { kek = [], cacheBytes = 0 } = given as { kek?: string[]; cacheBytes?: number };
  if (!kek.every(isKekSpec)) refuse(`kek must be one of ${kekForms}`);
  const problem = cacheProblem(cacheBytes, memoryBytes);
  if (problem !== null) refuse(`cacheBytes is too large: ${problem}`);
}
