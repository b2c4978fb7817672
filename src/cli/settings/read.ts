/**
 * Reads the settings of a command from its flags, the environment and the file of `--config`. The
 * file names the KEKs that receive the data keys, so a file that other users can write is refused.
 * @module
 */

import { join, resolve } from "node:path";
import { StrongroomError } from "../../base/errors.ts";
import { cacheBytesFor, valueBytesFor } from "../../base/memory-budget.ts";
import type { BlockingFiles, FileContents } from "../../base/ports.ts";
import { fileText } from "../../base/text-file.ts";
import type { Container } from "../../platform/process/container.ts";
import { givenPath } from "../../platform/process/given-path.ts";
import { memoryBytes } from "../../platform/process/memory.ts";
import { blockingFiles } from "../../platform/volumes/file-calls.ts";
import type { FileEntry } from "../../setup/file.ts";
import type { Include } from "../../setup/from-file.ts";
import { resolveSettings, type Settings } from "../../setup/resolve.ts";
import type { CliContext } from "../context.ts";
import { givenFlags } from "../flags.ts";
import {
  imageFlags,
  imagePort,
  isOnVolumeOf,
  redisDirectory,
  trustingMounts,
} from "../image/layout.ts";
import { defaultDataDir } from "./program-folder.ts";

/**
 * Checks the opened file, not the path, because another file could replace it between the check and
 * the read.
 * @returns the contents, with one character per byte.
 * @throws CONFIG_INVALID, CONFIG_UNREADABLE, CONFIG_UNSAFE.
 */
export function readFileOf(files: BlockingFiles, path: string): string {
  let file: FileContents;
  try {
    file = files.read(path);
  } catch (cause) {
    const code = (cause as NodeJS.ErrnoException).code ?? "unknown";
    throw new StrongroomError("CONFIG_UNREADABLE", `${path}: ${code}`, { cause });
  }
  const { mode, ownerTrusted } = file.status;
  if (!ownerTrusted) throw new StrongroomError("CONFIG_UNSAFE", `${path} belongs to another user`);
  if ((mode & 0o022) !== 0)
    throw new StrongroomError("CONFIG_UNSAFE", `${path} has mode 0${(mode & 0o777).toString(8)}`);
  return fileText(file.bytes, path, "latin1");
}

/** As in Redis, a path with wildcards may match nothing, and its files are read in name order. */
export function includeFrom(files: BlockingFiles): Include {
  return (pattern) => {
    const names = /[*?[]/.test(pattern) ? files.glob(pattern) : [pattern];
    return names.map((name) => ({ name, text: readFileOf(files, name) }));
  };
}

/** A running node supplies `files`, because it must not block on the disk. */
export type SettingsContext = CliContext & { readonly files?: BlockingFiles };

/**
 * @param redisFlags - See `takeRedisFlags`.
 * @param defaults - Like `options`, but every other source overrides them.
 * @throws CONFIG_INVALID, CONFIG_UNREADABLE, CONFIG_UNSAFE.
 */
export function settingsOf(
  context: SettingsContext,
  options: Record<string, unknown>,
  redisFlags?: readonly FileEntry[],
  defaults: Record<string, unknown> = {},
): Settings {
  const { files = blockingFiles, container } = context;
  const trusted = container === undefined ? files : trustingMounts(container, files);
  const named = (options.config as string | undefined) ?? context.environment.STRONGROOM_CONFIG;
  const path =
    named === undefined ? named : givenPath(named, "--config or STRONGROOM_CONFIG", context.home);
  if (path === "-")
    throw new StrongroomError(
      "CONFIG_INVALID",
      "the configuration is not read from the standard input. Write it to a file, and name that",
    );
  const file =
    typeof path === "string" ? { name: path, text: readFileOf(trusted, path) } : undefined;
  const sources = {
    flags: givenFlags(options),
    defaults: { ...givenFlags(defaults), ...(container && imageFlags(container)) },
    redisFlags,
    ignoresEmptyPassword: container !== undefined,
    environment: context.environment,
    home: context.home,
    files,
  };
  const all = resolveSettings({ ...sources, ...(file && { file }), include: includeFrom(trusted) });
  const settings = fitDefaults(all, memoryBytes(context.disk));
  const dataDir = all.origins.has("data-dir") ? settings["data-dir"] : defaultDataDir(context);
  const stateDir = stateDirIn(context, settings["state-dir"]);
  const placed = { ...settings, "data-dir": dataDir, "state-dir": stateDir };
  if (container === undefined) return placed;
  // Only now is it known whether the file is on the data's volume, where its owner matters.
  if (file !== undefined && isOnVolumeOf(container, dataDir, file.name))
    readFileOf(files, file.name);
  return fitImage(container, placed);
}

/** Adds the image's defaults that depend on other settings. */
function fitImage(container: Container, settings: Settings): Settings {
  const { file } = settings;
  const port = file.explicit.has("port") ? null : imagePort(container, settings["data-dir"]);
  const directory = file.redisFiles.directory ?? redisDirectory(container);
  const redisFiles = { ...file.redisFiles, directory };
  return { ...settings, port: port ?? settings.port, file: { ...file, redisFiles } };
}

/** Replaces the defaults that would not fit into the memory of a small machine or container. */
function fitDefaults(
  { settings, origins }: ReturnType<typeof resolveSettings>,
  bytes: number,
): Settings {
  const cache = origins.has("cache-bytes") ? {} : { "cache-bytes": cacheBytesFor(bytes) };
  const value = origins.has("value-bytes-max") ? {} : { "value-bytes-max": valueBytesFor(bytes) };
  return { ...settings, ...cache, ...value };
}

/**
 * Returns the absolute path of the state directory. Its default starts with `~/`, so the result
 * is empty if there is no home directory.
 */
function stateDirIn({ home }: CliContext, given: string): string {
  if (!given.startsWith("~/")) return resolve(given);
  return home === "" ? "" : join(home, given.slice(2));
}
