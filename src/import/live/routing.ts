/**
 * Selects the source's changes that belong to one group of the target, and detects slot migrations
 * between the source's masters.
 * @module
 */
import type { Word } from "../../resp/requests.ts";
import { CommandAccess } from "../../state/acl/access.ts";
import { crossing, noSlot, slotOfKeys } from "../../state/acl/slots.ts";
import { Args } from "../../state/commands/args.ts";
import { commandNamed, withoutContainer } from "../../state/commands/table.ts";
import { corrupted } from "../rdb/input.ts";
import { owns, slotsMoved } from "../shards.ts";
import type { Route } from "../target.ts";

type Command = readonly Buffer[];

const accesses = new Map<string, CommandAccess>();

/** Commands that Redis and Valkey use to migrate slots or drop their keys. */
const shifting = new Set(["restore-asking", "trimslots", "sflush", "cluster"]);

function accessOf(name: string, words: Command): [CommandAccess, Args] | null {
  const container = commandNamed(name);
  if (container === undefined) return null;
  const args = Args.from(words.slice(1));
  const spec = withoutContainer(container, args);
  const access = accesses.get(spec.name) ?? new CommandAccess(spec.name, true, spec);
  accesses.set(spec.name, access);
  return [access, args];
}

function slotOfCommand(name: string, words: Command): number {
  const found = accessOf(name, words);
  return found === null ? noSlot : slotOfKeys(...found);
}

/** The keys that a command refers to. */
export function keysOf(words: readonly Word[]): { key: Buffer; isChanged: boolean }[] {
  const command = words.map((word) => (Buffer.isBuffer(word) ? word : Buffer.from(word)));
  const [access, args] = accessOf(String(words[0]).toLowerCase(), command) ?? [];
  if (access === undefined || args === undefined || !access.hasKeys) return [];
  return access
    .findKeys(args)
    .map(({ at, flags }) => ({ key: args.bytes(at), isChanged: !flags.startsWith("RO") }));
}

/** One command per key, or null if the keys depend on each other. */
function singly(name: string, words: Command): Command[] | null {
  if (name === "del" || name === "unlink") return words.slice(1).map((key) => [words[0], key]);
  if (name === "json.mset" || name === "ts.madd")
    return words.flatMap((_, n) => (n % 3 === 1 ? [[words[0], ...words.slice(n, n + 3)]] : []));
  if (!/^mset(nx|ex)?$/.test(name)) return null;
  const first = name === "msetex" ? 2 : 1;
  const end = name === "msetex" ? 2 + 2 * Number(String(words[1])) : words.length;
  // The source has already evaluated the condition as true.
  const options = words.slice(end).filter((word) => !/^[nx]x$/i.test(String(word)));
  const pairs = words.slice(first, end);
  if (pairs.length % 2 !== 0) throw corrupted("a key has no value");
  return pairs.flatMap((key, n) =>
    n % 2 === 0 ? [[Buffer.from("SET"), key, pairs[n + 1], ...options]] : [],
  );
}

/** @throws IMPORT_SLOTS_MOVED */
export function checkOwnSlots({ source }: Route, name: string, words: Command): void {
  if (source.slots === null) return;
  const slot = slotOfCommand(name, words);
  const isForeign = slot >= 0 && source.slots[slot] !== 1;
  if (isForeign || shifting.has(name)) throw slotsMoved("keys have moved between the masters");
}

/** The commands for this route. Null if the keys are in several slots and cannot be separated. */
export function routed({ group }: Route, name: string, words: Command): Command[] | null {
  if (group.slots === null) return [words];
  if (name === "spublish") return [];
  // The groups forward published messages to each other.
  if (name === "publish") return group.slots[0] === 1 ? [words] : [];
  const slot = slotOfCommand(name, words);
  if (slot === crossing) return singly(name, words)?.filter(([, key]) => owns(group, key)) ?? null;
  return slot === noSlot || group.slots[slot] === 1 ? [words] : [];
}
