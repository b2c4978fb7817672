/**
 * Types of the settings table. A setting has one name for the flag, the file and (in capitals) the
 * environment. All code that reads or prints settings uses table.ts.
 * @module
 */

/** A parsed value. Sizes and counts are numbers, and `on` and `off` are booleans. */
export type SettingValue = string | number | boolean | readonly string[];

interface Common {
  /** One line for `--help`, without a full stop. */
  readonly help: string;
  /**
   * True for passwords, which are never printed and are deleted from the environment after being
   * read.
   */
  readonly secret?: boolean;
  /** Hidden from `--help`. Intended for tests and rarely needed tuning. */
  readonly hidden?: boolean;
  /** Describes the default in `--help`, if it is computed at startup. */
  readonly defaultText?: string;
}

/**
 * A size in bytes, given as an integer with an optional unit, as in redis.conf (`1k` is 1000, `1kb`
 * is 1024, and so on).
 */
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

/**
 * A duration in milliseconds. The text is a number of seconds, or has the unit `ms`, `s`, `m`, `h`
 * or `d`.
 */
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
  /** Placeholder for the value in `--help`, such as `path` or `text`. */
  readonly placeholder: string;
  readonly default: string | undefined;
}

export interface ChoiceSetting extends Common {
  readonly kind: "choice";
  readonly choices: readonly string[];
  readonly default: string | undefined;
}

/** Can be repeated. In the environment, commas separate the values. */
export interface ListSetting extends Common {
  readonly kind: "list";
  readonly placeholder: string;
  readonly default: readonly string[];
  /** Combine the values of all sources, instead of using only the one with the highest priority. */
  readonly sum?: true;
  /** As in redis.conf, spaces separate values, and a later line replaces an earlier one. */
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

/**
 * The name of the environment variable. For example, `cache-bytes` becomes
 * `STRONGROOM_CACHE_BYTES`.
 */
export function environmentName(name: string): string {
  return `STRONGROOM_${name.replaceAll("-", "_").toUpperCase()}`;
}
