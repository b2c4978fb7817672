/**
 * Decides what an admin call may do with a command. Hazard: ACL rules let SCAN list the names of
 * all keys. Here, users see only the names of the keys that they may access.
 * @module
 */
import { slotOfKeys } from "../../../state/acl/slots.ts";
import type { User } from "../../../state/acl/user.ts";
import { Args } from "../../../state/commands/args.ts";
import { mayReplicate, specFor, subcommandOf } from "../../redis/connection/command-checks.ts";
import type { CommandTable, TableEntry } from "../../redis/context.ts";
import { mayRun, readsAllKeys, titleOf } from "./actor.ts";
import { errorReply, type Reply } from "./replies.ts";

export interface Parsed {
  readonly words: readonly Uint8Array[];
  /** Null for an unknown command. */
  readonly entry: TableEntry | null;
  /** Excludes the command name and the subcommand. */
  readonly args: Args;
}

const named = (text: string): ReadonlySet<string> => new Set(text.trim().split(/\s+/));

const listening = named(`
  monitor psubscribe psync punsubscribe replconf ssubscribe subscribe sunsubscribe sync
  unsubscribe`);
const stateful = named(`
  asking auth client|caching client|capa client|no-evict client|no-touch client|reply
  client|setinfo client|setname client|tracking discard exec hello multi quit readonly readwrite
  reset select unwatch wait waitaof watch`);
const listingKeys = ["keys", "randomkey", "scan"];
const scripts = named("eval eval_ro evalsha evalsha_ro fcall fcall_ro");
/** Their replies can contain other users' keys. */
const quotingKeys = named("acl|log debug slowlog|get");
/** These are in addition to the data commands that only delete. */
const destroying = named(`
  acl|deluser acl|load client|kill debug json.arrpop json.arrtrim json.clear json.del json.forget
  migrate shutdown swapdb`);
/** Administrative commands that change nothing. */
const inspecting = named(`
  acl|dryrun acl|getuser acl|list acl|users client|list cluster|replicas cluster|slaves config|get
  lastsave latency|doctor latency|graph latency|histogram latency|history latency|latest
  module|list role slowlog|get slowlog|len`);

/** @param words - Must not be empty. */
export function parseCommand(table: CommandTable, words: readonly Uint8Array[]): Parsed {
  const args = Args.from(words);
  const container = table.find(args.buffer, args.start(0), args.end(0));
  args.first++;
  args.count--;
  const found = container === null ? null : subcommandOf(container, args);
  return { words, args, entry: found !== null && "text" in found ? container : found };
}

/** The slot of the keys, or a negative number. */
export function slotOfCommand({ entry, args }: Parsed): number {
  return entry === null ? -1 : slotOfKeys(entry.access, args);
}

/** True if the command may change data, users, settings or connections. */
export function changes(entry: TableEntry | null): entry is TableEntry {
  if (entry === null) return false;
  return mayReplicate(entry) || (entry.flags.has("admin") && !inspecting.has(entry.name));
}

export function isDestructive({ name, spec }: TableEntry): boolean {
  return destroying.has(name) || (spec?.frees === true && name !== "xack" && spec.waits == null);
}

/** True if the reply may list keys that the user may not access. */
export const isFiltered = (entry: TableEntry | null, user: User): boolean =>
  listingKeys.includes(entry?.name ?? "") && !readsAllKeys(user);

/**
 * The error for a command that cannot run here, or null if it may be sent to the server.
 * @param isAlone - True if no other command shares the reply limits.
 */
export function refusalOf({ entry, args }: Parsed, user: User, isAlone: boolean): string | null {
  if (entry === null) return "ERR unknown command";
  const { name } = entry;
  const title = titleOf(name);
  if (listening.has(name))
    return `ERR ${title} needs a connection that stays open; use the Activity page or redis-cli`;
  if (stateful.has(name))
    return (
      `ERR ${title} affects the connection, but each call here uses a new connection; ` +
      (name === "select" ? "select the database instead" : "use a client such as redis-cli")
    );
  if (entry.spec !== null && specFor(entry, args).waits !== undefined)
    return `ERR ${title} may block; use its non-blocking form, or a client such as redis-cli`;
  // The point at which replies are truncated would reveal how many inaccessible names match a
  // pattern.
  if (!isAlone && isFiltered(entry, user))
    return `ERR ${title} must be the only command in its call, unless the user may read all keys`;
  const lists = scripts.has(name) && listingKeys.some((one) => mayRun(user, one));
  if ((lists || quotingKeys.has(name)) && mayRun(user, name) && !readsAllKeys(user))
    return `NOPERM ${title} can show the name of any key, so it requires access to all keys`;
  return null;
}

/**
 * Removes the names of keys that the user may not access. Hazard: a rule may match the beginning of
 * a name without matching the whole name, so a name that was cut can be neither shown nor dropped.
 * @param nameBytesMax - The limit with which the reply was read.
 * @param shownBytesMax - Longer names are cut afterwards.
 */
export function withoutForeignKeys(
  user: User,
  reply: Reply,
  nameBytesMax: number,
  shownBytesMax: number,
): Reply {
  // A name that no call can return is only counted, and only if its beginning is permitted.
  const visible = ({ text, length }: Reply): Reply[] => {
    if (!user.allowsName(Buffer.from(text))) return [];
    const shown = text.subarray(0, text.length < length ? 0 : shownBytesMax);
    return [{ kind: "string", text: shown, items: [], length }];
  };
  if (reply.kind === "string")
    return visible(reply)[0] ?? { kind: "nil", text: new Uint8Array(), items: [], length: 0 };
  if (reply.kind !== "array") return reply;
  // SCAN puts its cursor before the list.
  const list = reply.items[1]?.kind === "array" ? reply.items[1] : reply;
  const isShort = ({ text, length }: Reply): boolean =>
    text.length < Math.min(length, nameBytesMax);
  if (list.length > list.items.length || list.items.some(isShort))
    return errorReply("ERR the reply is too long; use SCAN with a smaller COUNT");
  list.items = list.items.flatMap(visible);
  list.length = list.items.length;
  return reply;
}
