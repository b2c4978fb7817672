/**
 * The rules for the flags, arguments and variables of every command. Hazard: a flag that is given
 * twice, an empty shell variable or a misspelled name must not make a command act on less than it
 * was given, or on another node, and then report success.
 * @module
 */
import type { Command, Option } from "commander";
import { givenPath } from "../platform/process/given-path.ts";
import { environmentName } from "../settings/spec.ts";
import { findSetting } from "../settings/table.ts";
import { checkNearMisses } from "../setup/environment.ts";
import { invalid, isPathName, parseSetting } from "../setup/parse.ts";
import type { CliContext } from "./context.ts";
import { collect, SettingFlag } from "./flags.ts";

/** The arguments that are data, so that they may be empty. */
const dataArguments = ["command", "key", "keys"];
/** The commands in which an empty `--prefix` selects everything. `erase` refuses it. */
const selectsAll = ["restore-keys", "list"];
/** Other commands have flags with the names of other settings, such as `--port` and `--group`. */
const sharedSettings = ["data-dir", "state-dir", "config", "kek", "audit-log"];
/** By the last word of the command. */
const passwordVariables: Readonly<Record<string, readonly string[]>> = {
  cli: ["user-password"],
  get: ["user-password"],
  "restore-keys": ["user-password"],
  import: ["source-password", "to-password", "requirepass"],
};

const valueFlagsOf = ({ options }: Command): Option[] =>
  options.filter((option) => option.required && !(option instanceof SettingFlag));

/** Makes the parser refuse values that it would drop or mistake, in all subcommands. */
export function guardFlags(command: Command): void {
  for (const option of valueFlagsOf(command)) {
    const flag = option.long ?? (option.short as string);
    const isRepeatable = option.variadic || option.parseArg === collect;
    const mayBeEmpty = flag === "--prefix" && selectsAll.includes(command.name());
    let before: string | undefined;
    // Commander's own listener has already been added, and stores the value.
    command.on(`option:${option.name()}`, (value: string) => {
      if (value === "" && !mayBeEmpty) throw invalid(flag, "must not be empty");
      if (command.options.some(({ long }) => long === value))
        throw invalid(flag, `needs a value, but is followed by ${value}`);
      if (!isRepeatable && (before ?? value) !== value)
        throw invalid(flag, "takes one value, but was given twice");
      before = value;
    });
  }
  for (const subcommand of command.commands) guardFlags(subcommand);
}

function expandPaths({ home }: CliContext, command: Command): void {
  for (const option of valueFlagsOf(command)) {
    const value: string | string[] | undefined = command.getOptionValue(option.attributeName());
    if (value === undefined || !isPathName(/<(\w+)/.exec(option.flags)?.[1] ?? "")) continue;
    const origin = option.long as string;
    const row = findSetting(option.name());
    const expand = (text: string) =>
      row === null ? givenPath(text, origin, home) : parseSetting(row, text, origin, home);
    const paths = Array.isArray(value) ? value.map(expand) : expand(value);
    command.setOptionValue(option.attributeName(), paths);
  }
}

function checkArguments({ home }: CliContext, command: Command): void {
  for (const [at, argument] of command.registeredArguments.entries()) {
    const name = argument.name();
    const given = command.args.slice(at, argument.variadic ? undefined : at + 1);
    if (given.includes("") && !dataArguments.includes(name))
      throw invalid(`the argument <${name}>`, "must not be empty");
    if (given.length === 0 || !isPathName(name)) continue;
    const paths = given.map((text) => givenPath(text, `the argument <${name}>`, home));
    command.processedArgs[at] = argument.variadic ? paths : paths[0];
  }
}

/** Without `--url`, these flags would be ignored, and the command would use the local node. */
function checkRemoteFlags(command: Command): void {
  const has = (flag: string): boolean => command.options.some(({ long }) => long === flag);
  const { url, tokenFile, tlsCa, tlsCert, tlsKey } = command.optsWithGlobals();
  if (!has("--url") || !has("--token-file") || url !== undefined) return;
  if ((tokenFile ?? tlsCa ?? tlsCert ?? tlsKey) !== undefined)
    throw invalid("--url", "is missing, although a token file or a certificate is given");
}

/** The variables that the command reads, unless its flags make them irrelevant. */
function variablesOf({ environment }: CliContext, command: Command): string[] {
  const given = command.optsWithGlobals();
  const hasSettings = command.options.some((option) => option instanceof SettingFlag);
  const isRemote = !hasSettings && (given.url ?? given.port) !== undefined;
  const hasPlace = (given.dataDir ?? environment.STRONGROOM_DATA_DIR) !== undefined;
  const needsFile = hasSettings ? command.args.length === 0 : !hasPlace;
  const names = command.options
    .filter((option) => option instanceof SettingFlag || sharedSettings.includes(option.name()))
    .filter((option) => !isRemote && given[option.attributeName()] === undefined)
    .map((option) => option.name())
    .filter((name) => name !== "config" || needsFile);
  const passwords = (passwordVariables[command.name()] ?? []).flatMap((one) => [
    one,
    `${one}-file`,
  ]);
  return [...names, ...passwords].map(environmentName);
}

/** Runs before the action of a command. @throws CONFIG_INVALID. */
export function checkInput(context: CliContext, command: Command): void {
  for (let level: Command | null = command; level !== null; level = level.parent)
    expandPaths(context, level);
  checkArguments(context, command);
  checkRemoteFlags(command);
  const keks: string[] = [
    command.opts().kek ?? [],
    context.environment.STRONGROOM_KEK ?? [],
  ].flat();
  const specs = keks.flatMap((list) => list.split(","));
  checkNearMisses(context.environment, variablesOf(context, command), specs);
}
