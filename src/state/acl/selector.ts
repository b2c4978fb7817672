/**
 * A set of permissions: commands, databases, keys and channels. A command may run if one of the
 * selectors of its user allows it completely. Hazard: a command must not access a key that its
 * selector does not allow, so every key of the command is checked, together with the kind of
 * access.
 * @module
 */
import { longNameBytesMax } from "../../base/long-names.ts";
import type { Args } from "../commands/args.ts";
import { type CommandAccess, needOf } from "./access.ts";
import { listedCommands } from "./catalog.ts";
import { CommandRules } from "./command-rules.ts";
import { deniedDatabase } from "./databases.ts";
import type { KeyPattern, NamePattern } from "./patterns.ts";

/** Reasons for denying a command. If several apply, the highest one is the best explanation. */
export const denials = { database: 0, command: 1, key: 2, channel: 3 } as const;

export interface Denial {
  readonly reason: keyof typeof denials;
  /**
   * Position of the key, channel or database number in the arguments. It is -1 if the command
   * itself is denied, or a database that it does not name.
   */
  readonly at: number;
}

const deniedCommand: Denial = { reason: "command", at: -1 };

export class Selector {
  /** Indexed by command id. The value is 1 if the command is allowed. */
  readonly commands = new Uint8Array(listedCommands.length);
  /** True if commands added by later versions are also allowed. */
  future = false;
  /** For denied commands: the first arguments with which they are allowed, as in `+select|0`. */
  readonly firstArguments = new Map<number, Set<string>>();
  readonly commandRules = new CommandRules();
  allKeys = false;
  readonly keys: KeyPattern[] = [];
  /** The position in `keys` of each pattern's text. */
  readonly keyPlaces = new Map<string, number>();
  allChannels = false;
  readonly channels: NamePattern[] = [];
  readonly channelTexts = new Set<string>();
  /** In ascending order, or null if all databases are allowed. */
  databases: ReadonlySet<number> | null = null;

  /** True if there are no restrictions. */
  get unrestricted(): boolean {
    if (this.databases !== null) return false;
    return this.future && this.allKeys && this.allChannels && !this.commands.includes(0);
  }

  /** Returns null if the command may run with these arguments while `db` is selected. */
  denial(access: CommandAccess, args: Args, db: number): Denial | null {
    if (this.databases !== null) {
      const at = deniedDatabase(this.databases, access.databases, args, db);
      if (at !== null) return { reason: "database", at };
    }
    if (this.commands[access.id] !== 1 && !this.allowsFirst(access.id, args)) return deniedCommand;
    if (!this.allKeys) {
      const at = this.deniedKey(access, args);
      if (at >= 0) return { reason: "key", at };
    }
    if (access.channels === null || this.allChannels) return null;
    const at = this.deniedChannel(access, args);
    return at < 0 ? null : { reason: "channel", at };
  }

  private allowsFirst(id: number, args: Args): boolean {
    const allowed = this.firstArguments.get(id);
    if (allowed === undefined || args.count === 0) return false;
    return allowed.values().some((word) => args.is(0, word.toLowerCase()));
  }

  /** Position of the first key that is not allowed, or -1 if there is none. */
  private deniedKey(access: CommandAccess, args: Args): number {
    if (access.fixed === null) {
      for (const { at, flags } of access.findKeys(args))
        if (!this.allowsKey(args, at, needOf(flags))) return at;
      return -1;
    }
    for (const { first, last, step, need } of access.fixed) {
      const end = Math.min(last < 0 ? args.count + last : last, args.count - 1);
      for (let at = first; at <= end; at += step) if (!this.allowsKey(args, at, need)) return at;
    }
    return -1;
  }

  private allowsKey(args: Args, at: number, need: number): boolean {
    const { keys } = this;
    for (let n = 0; n < keys.length; n++) {
      const pattern = keys[n];
      if ((pattern.allows & need) !== need) continue;
      if (pattern.matches(args.buffer, args.start(at), args.end(at))) return true;
    }
    return false;
  }

  /** True if at least one pattern matches the key. */
  allowsName(key: Buffer): boolean {
    return this.allKeys || this.keys.some((pattern) => pattern.matches(key, 0, key.length));
  }

  /** True if every key that starts with the prefix may be accessed in this way. */
  allowsPrefix(prefix: string, need: number): boolean {
    if (this.allKeys) return true;
    return this.keys.some((pattern) => (pattern.allows & need) === need && pattern.covers(prefix));
  }

  /** True if every key may be accessed in this way. */
  allowsAllKeys(need: number): boolean {
    if (this.allKeys) return true;
    return this.keys.some(({ text, allows }) => text === "*" && (allows & need) === need);
  }

  private deniedChannel({ channels }: CommandAccess, args: Args): number {
    const end = channels === "first" ? 1 : args.count;
    for (let at = 0; at < end; at++)
      if (!this.allowsChannel(args.bytes(at), channels === "patterns")) return at;
    return -1;
  }

  /** @param isPattern - A pattern is allowed only if it is one of the selector's own patterns. */
  allowsChannel(name: Buffer, isPattern: boolean): boolean {
    if (this.allChannels) return true;
    if (isPattern && name.length > longNameBytesMax) return false;
    if (isPattern) return this.channelTexts.has(name.toString("latin1"));
    return this.channels.some((pattern) => pattern.matches(name, 0, name.length));
  }
}
