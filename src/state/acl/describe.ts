/**
 * Writes the permissions of a selector as rules that recreate it, for ACL LIST and for the
 * replicated state.
 * @module
 */
import { findListed } from "./catalog.ts";
import type { Selector } from "./selector.ts";

interface SelectorText {
  readonly keys: string;
  readonly channels: string;
  readonly commands: string;
  /** Empty if all databases are allowed, because Redis does not know Valkey's rule for that. */
  readonly databases: string;
}

export function describeSelector(selector: Selector): SelectorText {
  const { allKeys, keys, allChannels, channels, future, commandRules } = selector;
  return {
    keys: allKeys ? "~*" : keys.map(({ rule }) => rule).join(" "),
    channels: allChannels ? "&*" : channels.map(({ text }) => `&${text}`).join(" "),
    commands: [future ? "+@all" : "-@all", ...commandRules.all].join(" "),
    databases: databaseRules(selector).join(""),
  };
}

function databaseRules({ databases }: Selector): string[] {
  if (databases === null) return [];
  return [databases.size === 0 ? "resetdbs" : `db=${[...databases].join(",")}`];
}

/** All rules of a selector, for example "~a* resetchannels -@all +get". */
export function selectorRules(selector: Selector): string {
  const { keys, channels, databases, commands } = describeSelector(selector);
  const reset = selector.allChannels ? "" : "resetchannels";
  return [keys, reset, channels, databases, commands].filter((text) => text !== "").join(" ");
}

/**
 * Like `selectorRules`, for the audit log. Patterns and first arguments may contain key names, so
 * they are replaced with placeholders: "~<2 patterns> -@all +select|<argument>".
 */
export function redactedRules(selector: Selector): string {
  const { allKeys, keys, allChannels, channels, future, commandRules } = selector;
  const counted = (prefix: string, count: number): string[] =>
    count === 0 ? [] : [`${prefix}<${count} pattern${count === 1 ? "" : "s"}>`];
  const byAccess = Map.groupBy(keys, ({ rule }) => rule.slice(0, rule.indexOf("~") + 1));
  const keyRules = [...byAccess].flatMap(([prefix, some]) =>
    some.some(({ text }) => text === "*") ? `${prefix}*` : counted(prefix, some.length),
  );
  const commands = commandRules.all.map((rule) =>
    rule.includes("|") && findListed(rule.slice(1)) === undefined
      ? `${rule.slice(0, rule.indexOf("|"))}|<argument>`
      : rule,
  );
  return [
    ...(allKeys ? ["~*"] : keyRules),
    ...(allChannels ? ["&*"] : counted("&", channels.length)),
    ...databaseRules(selector),
    future ? "+@all" : "-@all",
    ...new Set(commands),
  ].join(" ");
}
