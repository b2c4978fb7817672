/**
 * Applies the rules of ACL SETUSER that concern commands, keys and channels (redis.io, ACL rules),
 * and Valkey's rules for databases, with the error messages of these servers.
 * @module
 */
import { reads, readsAndWrites, writes } from "./access.ts";
import { findListed, idsIn, type ListedCommand, listedCommands } from "./catalog.ts";
import { isMissing } from "./missing.ts";
import { KeyPattern, NamePattern } from "./patterns.ts";
import type { Selector } from "./selector.ts";

export const syntaxError = "Syntax error";
const unknownCommand = "Unknown command or category name in ACL";
const ofSubcommand = "Allowing first-arg of a subcommand is not supported";
const useless = (flag: string, reset: string, of: string): string =>
  `Adding a pattern after the * pattern (or the '${flag}' flag) is not valid and does not have ` +
  `any effect. Try '${reset}' to start with an empty list of ${of}`;

/** Redis rejects whitespace and NUL in names and patterns. */
export const isBlank = (text: string): boolean => /[\0\t-\r ]/.test(text);

/** @returns the reason why the rule is invalid, or null. */
export function changeSelector(selector: Selector, rule: string): string | null {
  const word = rule.toLowerCase();
  if (word === "allkeys" || word === "~*") allowAllKeys(selector, true);
  else if (word === "resetkeys") allowAllKeys(selector, false);
  else if (word === "allchannels" || word === "&*") allowAllChannels(selector, true);
  else if (word === "resetchannels") allowAllChannels(selector, false);
  else if (word === "allcommands" || word === "+@all") allowAllCommands(selector, true);
  else if (word === "nocommands" || word === "-@all") allowAllCommands(selector, false);
  else if (rule.startsWith("~") || rule.startsWith("%")) return addKeys(selector, rule);
  else if (rule.startsWith("&")) return addChannels(selector, rule.slice(1));
  else if (/^[+-]/.test(rule)) return changeCommands(selector, word);
  else if (word === "alldbs") selector.databases = null;
  else if (word === "resetdbs") selector.databases = new Set();
  else if (word.startsWith("db=")) return setDatabases(selector, word.slice("db=".length));
  else return syntaxError;
  return null;
}

/** @param list - Numbers separated by commas, which replace the earlier ones. */
function setDatabases(selector: Selector, list: string): string | null {
  const words = list.split(",");
  if (!words.every((word) => /^-?\d{1,18}$/.test(word))) return syntaxError;
  const numbers = words.map(Number).sort((a, b) => a - b);
  if (numbers.some((number) => number < 0 || number >= 2 ** 31))
    return "The provided database ID is out of range";
  selector.databases = new Set(numbers);
  return null;
}

function changeCommands(selector: Selector, word: string): string | null {
  const name = word.slice(1);
  let reason: string | null;
  if (name.startsWith("@")) reason = changeCategory(selector, word);
  else if (word.startsWith("-")) reason = changeCommand(selector, name, 0);
  else reason = addCommand(selector, name);
  // Such a rule is not stored, because earlier releases could not read it.
  if (reason !== null) return isMissing(name) ? null : reason;
  // The rule replaces earlier ones for the same name, and for its subcommands.
  const stays = (old: string): boolean => !`${old.slice(1)}|`.startsWith(`${name}|`);
  selector.commandRules = [...selector.commandRules.filter(stays), word];
  return null;
}

function allowAllKeys(selector: Selector, all: boolean): void {
  selector.allKeys = all;
  selector.keys = [];
}

export function allowAllChannels(selector: Selector, all: boolean): void {
  selector.allChannels = all;
  selector.channels = [];
}

function allowAllCommands(selector: Selector, all: boolean): void {
  selector.commands.fill(all ? 1 : 0);
  selector.future = all;
  selector.commandRules = [];
  selector.firstArguments.clear();
}

function addKeys(selector: Selector, rule: string): string | null {
  if (selector.allKeys) return useless("allkeys", "resetkeys", "patterns");
  const parts = /^(?:~|%(r|w|rw|wr)~)(.*)$/is.exec(rule);
  if (parts === null || isBlank(parts[2])) return syntaxError;
  const [, letters = "rw", text] = parts as unknown as [string, string | undefined, string];
  const has = (letter: string): boolean => letters.toLowerCase().includes(letter);
  const allows = (has("r") ? reads : 0) | (has("w") ? writes : 0);
  const at = selector.keys.findIndex((pattern) => pattern.text === text);
  const known = at < 0 ? 0 : selector.keys[at].allows;
  const pattern = new KeyPattern(text, allows | known);
  selector.keys = at < 0 ? [...selector.keys, pattern] : selector.keys.with(at, pattern);
  if (text === "*" && pattern.allows === readsAndWrites) allowAllKeys(selector, true);
  return null;
}

function addChannels(selector: Selector, text: string): string | null {
  if (selector.allChannels) return useless("allchannels", "resetchannels", "channels");
  if (isBlank(text)) return syntaxError;
  if (!selector.channels.some((pattern) => pattern.text === text))
    selector.channels = [...selector.channels, new NamePattern(text)];
  return null;
}

function change(selector: Selector, { id, subcommands }: ListedCommand, allowed: 0 | 1): void {
  for (const each of [id, ...subcommands]) {
    selector.commands[each] = allowed;
    selector.firstArguments.delete(each);
  }
}

function changeCategory(selector: Selector, word: string): string | null {
  const ids = idsIn(word.slice(2));
  if (ids === undefined) return unknownCommand;
  const allowed = word.startsWith("+") ? 1 : 0;
  for (const id of ids) change(selector, listedCommands[id], allowed);
  return null;
}

function changeCommand(selector: Selector, name: string, allowed: 0 | 1): string | null {
  const command = findListed(name);
  if (command === undefined) return unknownCommand;
  change(selector, command, allowed);
  return null;
}

/**
 * Handles `get`, `config|get` and `select|0`. The last form allows a command only with that first
 * argument.
 */
function addCommand(selector: Selector, text: string): string | null {
  const bar = text.lastIndexOf("|");
  const command = findListed(bar < 0 ? text : text.slice(0, bar));
  if (bar < 0 || command === undefined) return changeCommand(selector, text, 1);
  if (command.name.includes("|")) return ofSubcommand;
  const first = text.slice(bar + 1);
  // The rules are stored as space-separated words.
  if (first === "" || isBlank(first)) return syntaxError;
  if (command.subcommands.length > 0) return changeCommand(selector, text, 1);
  if (selector.commands[command.id] === 1) return null;
  const known = selector.firstArguments.get(command.id) ?? [];
  const isNew = !known.some((word) => word.toLowerCase() === first.toLowerCase());
  if (isNew) selector.firstArguments.set(command.id, [...known, first]);
  return null;
}
