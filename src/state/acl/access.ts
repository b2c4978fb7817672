/**
 * The keys and channels that a command accesses, for permission checks and COMMAND GETKEYS. The
 * positions come from the command's key specs.
 * @module
 */
import { type Args, parseInt64 } from "../commands/args.ts";
import type {
  CommandSpec,
  CountedKeys,
  KeyRange,
  KeySpec,
  KeywordKeys,
} from "../commands/command.ts";
import { findListed } from "./catalog.ts";
import { type DatabaseUse, databaseUseOf } from "./databases.ts";

/** Which arguments of a command are channels: the first, all of them, or channel patterns. */
export type ChannelUse = "first" | "all" | "patterns";

/** The parts of a command's definition that specify which keys and channels it accesses. */
interface AccessRules
  extends Partial<Pick<CommandSpec, "keys" | "keySpecs" | "findKeys" | "keyFlags">> {
  readonly channels?: ChannelUse;
  /** See `CommandDefinition`. */
  readonly readsOtherKeys?: CommandSpec["readsOtherKeys"];
}

interface FoundKey {
  /** Position in the arguments after the command name (and subcommand). */
  readonly at: number;
  /** For example, "RW access update". */
  readonly flags: string;
}

/** Permission bits, which a key pattern grants and a command requires for each key. */
export const reads = 1;
export const writes = 2;
export const readsAndWrites = reads | writes;

/** Keys at fixed positions, with fixed flags. */
interface FixedKeys {
  /** Position in the arguments. */
  readonly first: number;
  /** A negative value counts from the end. */
  readonly last: number;
  readonly step: number;
  readonly need: number;
}

const noKeys: KeyRange = { first: 0, last: 0, step: 0 };
/** Marks shard channels, which have a hash slot like keys. */
const notKey = "not_key";

/** Returns the permissions required by flags such as "RW access update". */
export function needOf(flags: string): number {
  const need = /\baccess\b/.test(flags) ? reads : 0;
  return /\b(insert|update|delete)\b/.test(flags) ? need | writes : need;
}

export class CommandAccess {
  /**
   * Position in `listedCommands`, or -1 if it is not listed, in which case only unrestricted users
   * may run it.
   */
  readonly id: number;
  readonly name: string;
  readonly keys: KeyRange;
  readonly keySpecs: readonly KeySpec[];
  readonly channels: ChannelUse | null;
  /** Null if the positions or the flags depend on the arguments. */
  readonly fixed: readonly FixedKeys[] | null;
  readonly rules: AccessRules;
  readonly databases: DatabaseUse;
  /** Number of words in the command name. */
  private readonly words: number;

  /** @param name - Full name in lower case, such as "object|encoding". */
  constructor(name: string, isWrite: boolean, rules: AccessRules) {
    this.name = name;
    this.id = findListed(name)?.id ?? -1;
    this.rules = rules;
    this.words = name.split("|").length;
    this.keys = rules.keys ?? noKeys;
    const flags = isWrite ? "RW access update" : "RO access";
    this.keySpecs = rules.keySpecs ?? (this.keys.first === 0 ? [] : [{ flags }]);
    this.channels = rules.channels ?? null;
    this.fixed = this.fixedKeys();
    this.databases = databaseUseOf(name, this.hasKeys);
  }

  get hasKeys(): boolean {
    return this.keySpecs.some(({ flags }) => flags !== notKey);
  }

  private fixedKeys(): FixedKeys[] | null {
    const { findKeys, keyFlags } = this.rules;
    if (findKeys !== undefined || keyFlags !== undefined) return null;
    const found: FixedKeys[] = [];
    for (const { flags, keys = this.keys } of this.keySpecs) {
      if (flags === notKey) continue;
      if (keys === null || !("first" in keys)) return null;
      const last = keys.last < 0 ? keys.last : keys.last - this.words;
      found.push({ first: keys.first - this.words, last, step: keys.step, need: needOf(flags) });
    }
    return found;
  }

  /**
   * Finds the keys. Returns none if the arguments are invalid, which the command itself will
   * report.
   */
  findKeys(args: Args): FoundKey[] {
    const { keySpecs, rules } = this;
    if (rules.findKeys !== undefined) {
      const first = keySpecs[0]?.flags ?? "";
      const last = keySpecs.at(-1)?.flags ?? "";
      return rules.findKeys(args).map((at, n) => ({ at, flags: n === 0 ? first : last }));
    }
    const found: FoundKey[] = [];
    for (const { flags, keys = this.keys } of keySpecs) {
      if (keys === null) continue;
      if ("countAt" in keys) {
        const counted = countedKeys(args, keys);
        if (counted.length === 0) return [];
        for (const at of counted) found.push({ at, flags });
        continue;
      }
      if ("keyword" in keys) {
        for (const at of keysAfter(args, keys)) found.push({ at, flags });
        continue;
      }
      const { first, last, step } = keys;
      const end = last < 0 ? args.count + last : last - this.words;
      const done = rules.keyFlags?.(args) ?? flags;
      for (let at = first - this.words; at <= end && at < args.count; at += step)
        found.push({ at, flags: done });
    }
    return found;
  }
}

/** Returns the positions of keys that follow a key count, or none if the count is invalid. */
function countedKeys(args: Args, { countAt, step = 1 }: CountedKeys): number[] {
  const count = Number(parseInt64(args.buffer, args.start(countAt - 1), args.end(countAt - 1)));
  const found: number[] = [];
  if ((count - 1) * step >= args.count - countAt) return found;
  for (let n = 0; n < count; n++) found.push(countAt + n * step);
  return found;
}

/**
 * Returns the position after every occurrence of the option, because the command may use the last
 * one.
 */
function keysAfter(args: Args, { keyword, startFrom }: KeywordKeys): number[] {
  const found: number[] = [];
  for (let at = startFrom - 1; at + 1 < args.count; at++)
    if (args.is(at, keyword.toLowerCase())) found.push(at + 1);
  return found;
}
