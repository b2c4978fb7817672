/**
 * Writes a command for the operator to paste, with the settings of the command that offers it.
 * Hazard: the text may reach a log, so it contains no secret. Each secret is replaced with a
 * shell variable that must be set, because a placeholder would be accepted as the password.
 * @module
 */
import { isService } from "../platform/process/systemd.ts";
import type { Setting } from "../settings/spec.ts";
import { findSetting } from "../settings/table.ts";
import { type FileEntry, textOf } from "../setup/file.ts";
import type { Options } from "./admin/target.ts";
import type { CliContext } from "./context.ts";
import { givenFlags } from "./flags.ts";

interface Origin {
  readonly options: Options;
  readonly redisFlags?: readonly FileEntry[] | undefined;
  readonly environment: CliContext["environment"];
}

/** The Debian package's `strongroom-task` applies this file, and the service's credentials. */
const configOfPackage = "/etc/strongroom/strongroom.conf";
/** The flags of `redis-server` whose values may be secret. */
const secretRedisFlag = /user|auth|pass|rename|sentinel/;
/** URLs with credentials are invalid, but may not have been rejected yet. */
const secretValue = /\/\/.*@|pin-value|(token|secret|password)=/i;

const quoted = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

const variableFor = (name: string): string =>
  `\${YOUR_${name.toUpperCase().replaceAll("-", "_")}:?}`;

/** @param words - The command and its own flags, which replace the settings of the same name. */
export function commandLine({ options, redisFlags = [], environment }: Origin, words: string[]) {
  const config = options.config ?? environment.STRONGROOM_CONFIG;
  const isPackage =
    config === configOfPackage && (isService(environment) || "INVOCATION_ID" in environment);
  const line = [isPackage ? "sudo strongroom-task" : "strongroom", ...words.map(quoted)];
  if (config !== undefined && !isPackage) line.push("--config", quoted(String(config)));
  for (const [name, values] of Object.entries(givenFlags(options)))
    for (const value of words.includes(`--${name}`) ? [] : [values].flat()) {
      const isSecret = (findSetting(name) as Setting).secret || secretValue.test(value);
      line.push(`--${name}`, isSecret ? `"${variableFor(name)}"` : quoted(value));
    }
  if (words[0] === "cluster") {
    if (options.defaultKeyFile === true) line.push("--default-key-file");
    if (options.setupOnly === true && !isPackage) line.push("--setup-only");
    for (const { name, words: values } of redisFlags) {
      const isSecret = secretRedisFlag.test(name);
      line.push(`--${name}`, ...(isSecret ? [variableFor(name)] : values.map(textOf).map(quoted)));
    }
  }
  return `\`${line.join(" ")}\``;
}
