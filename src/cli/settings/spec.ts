/**
 * Types of the settings table. A setting has one name for the flag, the file and (in capitals) the
 * environment. All code that reads or prints settings uses table.ts.
 * @module
 */

/** Parsed value: sizes and counts are numbers, `on`/`off` are booleans. */
export type SettingValue = string | number | boolean | readonly string[];

interface Common {
  /** One line for `--help`, without a full stop. */
  readonly help: string;
  /** True for passwords: never printed, and deleted from the environment after reading. */
  readonly secret?: boolean;
  /** Hidden in `--help`; for tests and rare tuning. */
  readonly hidden?: boolean;
  /** Describes the default in `--help`, if it is computed at startup. */
  readonly defaultText?: string;
}

/** Bytes: an integer with an optional unit, as in redis.conf (`1k` 1000, `1kb` 1024, …). */
export interface SizeSetting extends Common {
  readonly kind: "size";
  readonly min: number;
  readonly max: number;
  readonly default: number | undefined;
}

export interface CountSetting extends Common {
  readonly kind: "count";
  readonly min: number;
  readonly max: number;
  readonly default: number | undefined;
}

/** Milliseconds. The text is a number of seconds, or has the unit `ms`, `s`, `m`, `h` or `d`. */
export interface DurationSetting extends Common {
  readonly kind: "duration";
  readonly min: number;
  readonly max: number;
  readonly default: number | undefined;
}

export interface SwitchSetting extends Common {
  readonly kind: "switch";
  readonly default: boolean;
}

export interface TextSetting extends Common {
  readonly kind: "text";
  /** Placeholder for the value in `--help`: `path`, `text`. */
  readonly placeholder: string;
  readonly default: string | undefined;
}

export interface ChoiceSetting extends Common {
  readonly kind: "choice";
  readonly choices: readonly string[];
  readonly default: string;
}

/** Can be repeated. In the environment, commas separate the values. */
export interface ListSetting extends Common {
  readonly kind: "list";
  readonly placeholder: string;
  readonly default: readonly string[];
  /** Combine the values of all sources, instead of using only the one with the highest priority. */
  readonly sum?: true;
  /** As in redis.conf: spaces separate values, and a later line replaces an earlier one. */
  readonly redis?: true;
}

export type Setting =
  | SizeSetting
  | CountSetting
  | DurationSetting
  | SwitchSetting
  | TextSetting
  | ChoiceSetting
  | ListSetting;

/** Name in the environment: `cache-bytes` is `STRONGROOM_CACHE_BYTES`. */
export function environmentName(name: string): string {
  return `STRONGROOM_${name.replaceAll("-", "_").toUpperCase()}`;
}
