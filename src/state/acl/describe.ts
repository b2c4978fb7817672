/**
 * Writes the permissions of a selector as rules that recreate it, for ACL LIST and for the
 * replicated state.
 * @module
 */
import type { Selector } from "./selector.ts";

interface SelectorText {
  readonly keys: string;
  readonly channels: string;
  readonly commands: string;
}

export function describeSelector(selector: Selector): SelectorText {
  const { allKeys, keys, allChannels, channels, future, commandRules } = selector;
  return {
    keys: allKeys ? "~*" : keys.map(({ rule }) => rule).join(" "),
    channels: allChannels ? "&*" : channels.map(({ text }) => `&${text}`).join(" "),
    commands: [future ? "+@all" : "-@all", ...commandRules].join(" "),
  };
}

/** All rules of a selector, "~a* resetchannels -@all +get". */
export function selectorRules(selector: Selector): string {
  const { keys, channels, commands } = describeSelector(selector);
  const reset = selector.allChannels ? "" : "resetchannels";
  return [keys, reset, channels, commands].filter((text) => text !== "").join(" ");
}
