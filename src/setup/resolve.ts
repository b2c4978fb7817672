/**
 * Merges flags, environment, file and defaults, in this order of priority. KEKs from all sources
 * are combined, so that a reload of the file can add one.
 * @module
 */

import { createHash } from "node:crypto";
import { resolve } from "node:path";
import type { BlockingFiles } from "../base/ports.ts";
import { readVariableFile } from "../platform/process/variables.ts";
import { blockingFiles } from "../platform/volumes/file-calls.ts";
import { storedPasswords } from "../servers/redis/config/options.ts";
import { environmentName, type Setting, type SettingValue } from "../settings/spec.ts";
import {
  findSetting,
  type SettingName,
  type SettingValues,
  settingNames,
  settingTable,
} from "../settings/table.ts";
import type { CommandRenames } from "../state/commands/renames.ts";
import { isServiceVariable } from "./environment.ts";
import { bytesOf, type FileEntry } from "./file.ts";
import {
  type ConfigurationFile,
  FileSettings,
  type Given,
  type Include,
  type Place,
  type RedisFileNames,
  settingText,
} from "./from-file.ts";
import { invalid, type Origin, parseList, parseSetting } from "./parse.ts";

/** The contents of the configuration file and the Redis flags, other than `serve` settings. */
export interface FromFile {
  /** The absolute path, or "" if there is no file. */
  readonly path: string;
  /** The path as it was given. */
  readonly name: string;
  /** Values for CONFIG SET by canonical name, one character per byte. */
  readonly parameters: ReadonlyMap<string, string>;
  /** The line number of each setting and parameter whose value comes from the file. */
  readonly origins: ReadonlyMap<string, Origin>;
  /** The settings of `serve` that any source has set. */
  readonly explicit: ReadonlySet<SettingName>;
  /** The `user` lines, as the text of an ACL file. */
  readonly users: string;
  /** True if some of them are in an included file or in a flag. */
  readonly includesUsers: boolean;
  readonly renames: CommandRenames;
  /**
   * An alternative to `requirepass`, which holds either its SHA-256 in hexadecimal or
   * `storedPasswords`.
   */
  readonly passwordDigest: string | undefined;
  /** See `FileSettings`. */
  readonly overriddenDigest: string | undefined;
  readonly withoutEffect: readonly Place[];
  readonly redisFiles: RedisFileNames;
}

export type Settings = SettingValues & { readonly file: FromFile };

/** True if the default user gets a password at startup. */
export function hasPassword({ requirepass, file }: Settings): boolean {
  return (requirepass ?? file.passwordDigest) !== undefined;
}

/** The SHA-256 of that password in hexadecimal, or null if the settings do not name one. */
export function passwordDigestOf({ requirepass, file }: Settings): string | null {
  if (requirepass) return createHash("sha256").update(requirepass).digest("hex");
  return file.passwordDigest === storedPasswords ? null : file.passwordDigest || null;
}

/** The source of each setting that was set explicitly. */
type Origins = ReadonlyMap<SettingName, Origin>;

interface Sources {
  /**
   * Compose files pass `--requirepass "$PASSWORD"` even if there is none. The image has its own
   * check for a missing password.
   */
  readonly ignoresEmptyPassword?: boolean;
  /** Values from the command line, by name. */
  readonly flags: Readonly<Record<string, string | readonly string[]>>;
  /** Values that replace the defaults of the table. */
  readonly defaults?: Sources["flags"];
  /** See `takeRedisFlags`. */
  readonly redisFlags?: readonly FileEntry[] | undefined;
  /** Secrets are deleted from it after they are read. */
  readonly environment: Record<string, string | undefined>;
  /** Replaces `~` in paths. Default: that of the process. */
  readonly home?: string;
  readonly file?: ConfigurationFile;
  readonly include?: Include;
  /** Reads the files that variables name. */
  readonly files?: BlockingFiles;
}

function fromEnvironment({ environment, files = blockingFiles }: Sources): Given {
  const given: Given = new Map();
  for (const name of settingNames) {
    const variable = environmentName(name);
    const row: Setting = settingTable[name];
    const secret = row.secret === true ? readVariableFile(environment, variable, files) : null;
    if (secret !== null) given.set(name, { texts: [secret], origin: `${variable}_FILE` });
    const text = environment[variable];
    // An empty variable is an error rather than being treated as unset, because an empty password
    // would otherwise silently disable authentication.
    if (text === undefined || isServiceVariable(variable, text)) continue;
    given.set(name, { texts: [text], origin: variable });
    if (row.secret === true) delete environment[variable];
  }
  return given;
}

function fromFlags(flags: Sources["flags"]): Given {
  const given: Given = new Map();
  for (const [name, value] of Object.entries(flags)) {
    const row = findSetting(name);
    if (row === null) continue;
    const texts = typeof value === "string" ? [settingText(name, row, bytesOf(value))] : [...value];
    given.set(name, { texts, origin: `--${name}` });
  }
  return given;
}

/**
 * The settings that Redis flags set under a different name, such as `--tls-cert-file`. `--dir` is
 * not one of them, because it only supplies a default for `data-dir`.
 */
function fromRedisFlags({ given }: FileSettings): Given {
  return new Map([...given].filter(([, { origin }]) => /^--(?!dir$)/.test(origin)));
}

/** Removes the lines that flags and variables override, and reports them as having no effect. */
function restOf(file: FileSettings, name: string, used: Origins, fsync: unknown): FromFile {
  const origins = new Map<string, Origin>();
  const parameters = new Map<string, string>();
  const withoutEffect = [...file.withoutEffect];
  if (file.fsync !== undefined && file.fsync.text !== fsync)
    withoutEffect.push({ name: "appendfsync", origin: file.fsync.origin });
  /** @param setting - The setting of `serve` that can override the line. */
  const counts = (name: string, origin: Origin, setting: string): boolean => {
    const by = used.get(setting as SettingName);
    const row = findSetting(setting);
    const isAdded = row?.kind === "list" && row.sum === true;
    const isUsed = by === undefined || by === file.given.get(setting)?.origin || isAdded;
    if (isUsed) origins.set(name, origin);
    else withoutEffect.push({ name: `${name} (${by} overrides it)`, origin });
    return isUsed;
  };
  for (const [name, { origin }] of file.given)
    counts(origin === file.directory?.origin ? "dir" : name, origin, name);
  for (const [name, { text, origin }] of file.parameters)
    if (counts(name, origin, name === "proto-max-bulk-len" ? "value-bytes-max" : name))
      parameters.set(name, text);
  return {
    path: name === "" ? "" : resolve(name),
    name,
    parameters,
    origins,
    explicit: new Set(used.keys()),
    users: file.users.map((line) => `${line}\n`).join(""),
    includesUsers: file.includesUsers,
    renames: file.renames,
    passwordDigest: used.has("requirepass") ? undefined : file.password?.digest,
    overriddenDigest: file.overriddenDigest,
    withoutEffect,
    redisFiles: file.redisFiles,
  };
}

/** @throws CONFIG_INVALID for the first invalid value. */
export function resolveSettings(sources: Sources): { settings: Settings; origins: Origins } {
  const environment = fromEnvironment(sources);
  const file = new FileSettings(sources.file, sources.include, sources.redisFlags, sources.home);
  const layers = [
    fromFlags(sources.flags),
    fromRedisFlags(file),
    environment,
    file.given,
    fromFlags(sources.defaults ?? {}),
  ];
  for (const layer of sources.ignoresEmptyPassword ? layers : [])
    if (layer.get("requirepass")?.texts.at(-1) === "") layer.delete("requirepass");
  const values: Record<string, SettingValue | undefined> = {};
  const origins = new Map<SettingName, Origin>();
  for (const name of settingNames) {
    const row: Setting = settingTable[name];
    const all = layers.flatMap((layer) => layer.get(name) ?? []);
    const said = all[0];
    if (said === undefined) {
      values[name] = row.default;
      continue;
    }
    origins.set(name, said.origin);
    if (row.kind === "list" && row.sum === true) {
      values[name] = [...new Set(all.flatMap((one) => parseList(one.origin, one.texts, row)))];
      continue;
    }
    const { texts, origin } = said;
    values[name] =
      row.kind === "list"
        ? parseList(origin, texts, row)
        : parseSetting(row, texts.at(-1) as string, origin, sources.home);
  }
  const fsync = origins.get("appendfsync");
  if (values.appendfsync === "everysec" && fsync !== "--appendfsync")
    throw invalid(fsync as Origin, "only the flag --appendfsync can turn on everysec");
  const rest = restOf(file, sources.file?.name ?? "", origins, values.appendfsync);
  return { settings: { ...values, file: rest } as Settings, origins };
}
