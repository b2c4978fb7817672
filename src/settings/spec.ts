/**
 * The form of a row in the table of settings, and the spellings of a setting's name.
 * @module
 */

export const mebibyte = 2 ** 20;
export const gibibyte = 2 ** 30;
export const dayMs = 86_400_000;

/** A parsed value. Sizes and counts are numbers, and `on` and `off` are booleans. */
export type SettingValue = string | number | boolean | readonly string[];

interface Common {
  /** A short description without a full stop, for `--help`, the reference page and the library. */
  readonly help: string;
  /** Sentences in Markdown that the reference page and the library add to `help`. */
  readonly details?: string;
  /** The link from the reference page to a guide, relative to docs/operations. */
  readonly see?: string;
  /** The setting is passed to the node, whose components read it with `settingOf`. */
  readonly node?: true;
  /**
   * CONFIG GET shows this setting of the node to clients. CONFIG SET refuses to change it, unless
   * `NodeSettings` in src/replica/settings.ts implements the change.
   */
  readonly configGet?: true;
  /** The library's `open` accepts the setting. A string replaces its documentation there. */
  readonly library?: true | string;
  /**
   * True for passwords, which are never printed and are deleted from the environment after being
   * read.
   */
  readonly secret?: boolean;
  /** Hidden from `--help`. Intended for tests and rarely needed tuning. */
  readonly hidden?: boolean;
  /** Describes the default, if it is computed at startup. */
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
  /**
   * Data is deleted after this time, so it needs the unit `s`, `h` or `d`: whoever writes `30` or
   * `6m` here means days or months.
   */
  readonly retention?: true;
  readonly min: number;
  readonly max: number;
  readonly default: number | undefined;
}

interface SwitchSetting extends Common {
  readonly kind: "switch";
  readonly default: boolean;
}

export interface TextSetting extends Common {
  readonly kind: "text";
  /** Placeholder for the value in `--help`. With `path` or `dir`, `givenPath` checks the value. */
  readonly placeholder: string;
  /** The word that turns the setting off, in place of a path. */
  readonly off?: "off";
  readonly default: string | undefined;
}

interface ChoiceSetting extends Common {
  readonly kind: "choice";
  readonly choices: readonly string[];
  readonly default: string | undefined;
}

/** Can be repeated. In the environment, commas separate the values. */
export interface ListSetting extends Common {
  readonly kind: "list";
  readonly placeholder: string;
  readonly default: readonly string[];
  /** The only values that it may contain. */
  readonly choices?: readonly string[];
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

/** The rows under one heading, by the name of their flag and their line in the file. */
export type Section = Readonly<Record<string, Setting>>;

/** The type of a parsed value, from its table row. */
export type ValueOf<Row> = Row extends SwitchSetting
  ? boolean
  : Row extends ListSetting
    ? readonly string[]
    : Row extends ChoiceSetting
      ? Row["choices"][number] | Row["default"]
      : Row extends SizeSetting | CountSetting | DurationSetting
        ? undefined extends Row["default"]
          ? number | undefined
          : number
        : Row extends TextSetting
          ? undefined extends Row["default"]
            ? string | undefined
            : string
          : never;

/**
 * The name of the environment variable. For example, `cache-bytes` becomes
 * `STRONGROOM_CACHE_BYTES`.
 */
export function environmentName(name: string): string {
  return `STRONGROOM_${name.replaceAll("-", "_").toUpperCase()}`;
}

export type CamelCase<Name> = Name extends `${infer First}-${infer Rest}`
  ? `${First}${Capitalize<CamelCase<Rest>>}`
  : Name & string;

/** The name in the library. For example, `cache-bytes` becomes `cacheBytes`. */
export function camelCase(name: string): string {
  return name.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase());
}

/** Why CONFIG SET refuses a setting that a running node cannot change. */
export const atStart = "it can only be set when the node starts";
