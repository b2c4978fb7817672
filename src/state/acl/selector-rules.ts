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
import { findListed, idsIn } from "./catalog.ts";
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

const noKeys = () => ({ keys: [], keyPlaces: new Map() });
const noChannels = () => ({ channels: [], channelTexts: new Set<string>() });

/** The keywords, and the fields of the selector that each one replaces. */
const keywords = new Map<string, () => Partial<Selector>>([
  ["~*", () => ({ allKeys: true, ...noKeys() })],
  ["resetkeys", () => ({ allKeys: false, ...noKeys() })],
  ["&*", () => ({ allChannels: true, ...noChannels() })],
  ["resetchannels", () => ({ allChannels: false, ...noChannels() })],
  ["alldbs", () => ({ databases: null })],
  ["resetdbs", () => ({ databases: new Set() })],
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
  const settings = keywords.get(word)?.();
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
  const { keys, keyPlaces } = selector;
  const place = keyPlaces.get(text) ?? keys.length;
  const pattern = new KeyPattern(text, access | (keys[place]?.allows ?? 0));
  if (pattern.rule === "~*") return changeSelector(selector, pattern.rule);
  keys[place] = pattern;
  keyPlaces.set(text, place);
  return null;
}

function addChannelPattern(selector: Selector, text: string): string | null {
  if (selector.allChannels) return afterAll("channels", "channels");
  if (isBlank(text)) return syntaxError;
  if (!selector.channelTexts.has(text)) selector.channels.push(new NamePattern(text));
  selector.channelTexts.add(text);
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
  if (name.startsWith("@")) return idsIn(name.slice(1));
  const command = findListed(name);
  return command && [command.id, ...command.subcommands];
}

/** @param rule - A sign and a name, in lower case. */
function changeCommands(selector: Selector, rule: string): string | null {
  const isAllowed = rule.startsWith("+");
  const name = rule.slice(1);
  if (name === "@all") {
    selector.commands.fill(isAllowed ? 1 : 0);
    selector.firstArguments.clear();
    selector.commandRules.clear();
    selector.future = isAllowed;
    return null;
  }
  const ids = idsOf(name);
  if (ids === undefined) {
    if (isMissing(name)) return null;
    return isAllowed ? allowFirstArgument(selector, name) : unknownName;
  }
  for (const id of ids) {
    selector.commands[id] = isAllowed ? 1 : 0;
    selector.firstArguments.delete(id);
  }
  selector.commandRules.add(rule);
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
    firstArguments.getOrInsertComputed(command.id, () => new Set()).add(argument);
  selector.commandRules.add(`+${name}`);
  return null;
}
