/**
 * Applies the ACL rules for keys, channels, commands and databases to a selector. A rule is either
 * a keyword or a prefix with an operand. Only patterns are case-sensitive. A refused rule changes
 * nothing. Hazard: a user is stored as its rules, separated by spaces, so no operand may contain
 * white space.
 * https://redis.io/docs/latest/operate/oss_and_stack/management/security/acl/
 * https://valkey.io/topics/acl/
 * @module
 */
import { reads, readsAndWrites, writes } from "./access.ts";
import { findListed, idsIn, listedCommands } from "./catalog.ts";
import { isMissing } from "./missing.ts";
import { KeyPattern, NamePattern } from "./patterns.ts";
import type { Selector } from "./selector.ts";

// The reasons for a refusal are the replies of Redis and Valkey.
export const syntaxError = "Syntax error";
const unknownName = "Unknown command or category name in ACL";
const nestedArgument = "Allowing first-arg of a subcommand is not supported";
const badDatabase = "The provided database ID is out of range";
const afterAll = (kind: string, items: string): string =>
  `Adding a pattern after the * pattern (or the 'all${kind}' flag) is not valid and does not ` +
  `have any effect. Try 'reset${kind}' to start with an empty list of ${items}`;

const databaseMax = 2 ** 31 - 1;

/** The keywords, and the fields of the selector that each one replaces. */
const keywords = new Map<string, Partial<Selector>>([
  ["~*", { allKeys: true, keys: [] }],
  ["resetkeys", { allKeys: false, keys: [] }],
  ["&*", { allChannels: true, channels: [] }],
  ["resetchannels", { allChannels: false, channels: [] }],
  ["alldbs", { databases: null }],
  ["resetdbs", { databases: new Set() }],
]);

const synonyms = new Map([
  ["allkeys", "~*"],
  ["allchannels", "&*"],
  ["allcommands", "+@all"],
  ["nocommands", "-@all"],
]);

/** What may precede the `~` of a key pattern, in lower case. */
const keyAccess = new Map([
  ["", readsAndWrites],
  ["%r", reads],
  ["%w", writes],
  ["%rw", readsAndWrites],
  ["%wr", readsAndWrites],
]);

/** True if the text contains white space or NUL. */
export const isBlank = (text: string): boolean => /[\0\t-\r ]/.test(text);

/** @returns the reason why the rule is refused, or null. */
export function changeSelector(selector: Selector, rule: string): string | null {
  const lower = rule.toLowerCase();
  const word = synonyms.get(lower) ?? lower;
  const settings = keywords.get(word);
  if (settings !== undefined) {
    Object.assign(selector, settings);
    return null;
  }
  if (/^[~%]/.test(word)) return addKeyPattern(selector, rule);
  if (word.startsWith("&")) return addChannelPattern(selector, rule.slice(1));
  if (/^[+-]/.test(word)) return changeCommands(selector, word);
  return word.startsWith("db=") ? setDatabases(selector, word.slice(3).split(",")) : syntaxError;
}

/** A repeated pattern keeps its place, and gains the new kind of access. */
function addKeyPattern(selector: Selector, rule: string): string | null {
  if (selector.allKeys) return afterAll("keys", "patterns");
  const tilde = rule.indexOf("~");
  const access = tilde < 0 ? undefined : keyAccess.get(rule.slice(0, tilde).toLowerCase());
  if (access === undefined || isBlank(rule)) return syntaxError;
  const text = rule.slice(tilde + 1);
  const { keys } = selector;
  const place = keys.findIndex((other) => other.text === text);
  const pattern = new KeyPattern(text, place < 0 ? access : access | keys[place].allows);
  if (pattern.rule === "~*") return changeSelector(selector, pattern.rule);
  selector.keys = place < 0 ? [...keys, pattern] : keys.with(place, pattern);
  return null;
}

function addChannelPattern(selector: Selector, text: string): string | null {
  if (selector.allChannels) return afterAll("channels", "channels");
  if (isBlank(text)) return syntaxError;
  if (selector.channels.every((other) => other.text !== text))
    selector.channels = [...selector.channels, new NamePattern(text)];
  return null;
}

function setDatabases(selector: Selector, words: readonly string[]): string | null {
  if (!words.every((word) => /^-?\d{1,18}$/.test(word))) return syntaxError;
  const numbers = words.map(Number);
  if (numbers.some((number) => number < 0 || number > databaseMax)) return badDatabase;
  selector.databases = new Set(numbers.sort((one, other) => one - other));
  return null;
}

/** The commands that a name covers: a category after `@`, or a command with its subcommands. */
function idsOf(name: string): readonly number[] | undefined {
  if (name === "@all") return listedCommands.map(({ id }) => id);
  if (name.startsWith("@")) return idsIn(name.slice(1));
  const command = findListed(name);
  return command && [command.id, ...command.subcommands];
}

/** @param rule - A sign and a name, in lower case. */
function changeCommands(selector: Selector, rule: string): string | null {
  const isAllowed = rule.startsWith("+");
  const name = rule.slice(1);
  const ids = idsOf(name);
  if (ids === undefined) {
    if (isMissing(name)) return null;
    return isAllowed ? allowFirstArgument(selector, name) : unknownName;
  }
  for (const id of ids) {
    selector.commands[id] = isAllowed ? 1 : 0;
    selector.firstArguments.delete(id);
  }
  if (name === "@all") {
    selector.future = isAllowed;
    selector.commandRules = [];
  } else record(selector, rule);
  return null;
}

/** @param name - Such as `select|0`. */
function allowFirstArgument(selector: Selector, name: string): string | null {
  const bar = name.lastIndexOf("|");
  const command = bar < 0 ? undefined : findListed(name.slice(0, bar));
  if (command === undefined) return unknownName;
  if (command.name.includes("|")) return nestedArgument;
  const argument = name.slice(bar + 1);
  if (argument === "" || isBlank(argument)) return syntaxError;
  // The first argument of a container is a subcommand, and no such subcommand exists.
  if (command.subcommands.length > 0) return unknownName;
  const { commands, firstArguments } = selector;
  if (commands[command.id] === 0)
    firstArguments.set(command.id, [...new Set(firstArguments.get(command.id)).add(argument)]);
  record(selector, `+${name}`);
  return null;
}

/** Appends a rule, and drops the earlier ones for its name, its subcommands and its arguments. */
function record(selector: Selector, rule: string): void {
  const scope = `${rule.slice(1)}|`;
  const kept = selector.commandRules.filter((old) => !`${old}|`.startsWith(scope, 1));
  selector.commandRules = [...kept, rule];
}
