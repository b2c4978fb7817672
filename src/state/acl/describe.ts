/**
 * Writes the permissions of a selector as rules that create it again, as ACL LIST of Redis 7.0
 * does: first the categories that fit best, then the commands that still differ.
 * @module
 */
import { categories } from "../commands/command.ts";
import { idsIn, type ListedCommand, listedCommands } from "./catalog.ts";
import type { Selector } from "./selector.ts";

export interface SelectorText {
  readonly keys: string;
  readonly channels: string;
  readonly commands: string;
}

export function describeSelector(selector: Selector): SelectorText {
  const { allKeys, keys, allChannels, channels } = selector;
  return {
    keys: allKeys ? "~*" : keys.map(({ rule }) => rule).join(" "),
    channels: allChannels ? "&*" : channels.map(({ text }) => `&${text}`).join(" "),
    commands: describeCommands(selector),
  };
}

/** All rules of a selector, "~a* resetchannels -@all +get". */
export function selectorRules(selector: Selector): string {
  const { keys, channels, commands } = describeSelector(selector);
  const reset = selector.allChannels ? "" : "resetchannels";
  return [keys, reset, channels, commands].filter((text) => text !== "").join(" ");
}

function describeCommands(selector: Selector): string {
  const { future, commands } = selector;
  const sign = future ? "-" : "+";
  const words = [future ? "+@all" : "-@all"];
  /** The result of the rules so far. */
  const reached = new Uint8Array(commands.length).fill(future ? 1 : 0);
  for (const category of bestCategories(commands, future ? 0 : 1)) {
    words.push(`${sign}@${category}`);
    for (const id of idsIn(category) as readonly number[]) reached[id] = future ? 0 : 1;
  }
  for (const command of listedCommands)
    if (!command.name.includes("|")) describeCommand(selector, command, reached, words);
  return words.join(" ");
}

/**
 * Categories in which more commands have the state `wanted` than not. The one with the fewest
 * exceptions comes first, and its commands no longer count for the others.
 */
function bestCategories(commands: Uint8Array, wanted: 0 | 1): string[] {
  const left = commands.slice();
  const chosen: string[] = [];
  for (;;) {
    let best = { category: "", fits: 0, differs: Number.POSITIVE_INFINITY };
    for (const category of categories) {
      if (chosen.includes(category)) continue;
      const ids = idsIn(category) as readonly number[];
      const fits = ids.filter((id) => left[id] === wanted).length;
      const differs = ids.length - fits;
      const isBetter = differs < best.differs || (differs === best.differs && fits > best.fits);
      if (fits > differs && isBetter) best = { category, fits, differs };
    }
    if (best.category === "") return chosen;
    chosen.push(best.category);
    for (const id of idsIn(best.category) as readonly number[]) left[id] = 1 - wanted;
  }
}

/** Adds rules for a command and its subcommands where `reached` is not the selector's state. */
function describeCommand(
  selector: Selector,
  { id, name, subcommands }: ListedCommand,
  reached: Uint8Array,
  words: string[],
): void {
  const allowed = selector.commands[id];
  if (allowed !== reached[id]) {
    words.push(`${allowed === 1 ? "+" : "-"}${name}`);
    for (const each of [id, ...subcommands]) reached[each] = allowed;
  }
  for (const each of subcommands) describeCommand(selector, listedCommands[each], reached, words);
  for (const word of selector.firstArguments.get(id) ?? []) words.push(`+${name}|${word}`);
}
