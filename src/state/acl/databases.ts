/**
 * The databases that a command accesses, for Valkey's ACL rule `db=`. Hazard: a command that is
 * overlooked here could reach a forbidden database. Every command therefore counts as an access to
 * the selected database, unless it has no keys and belongs only to categories without data.
 * @module
 */
import { type Args, parseInt64 } from "../commands/args.ts";
import { findListed } from "./catalog.ts";

/** The database of a request that does not belong to any, such as an action of SQS. */
export const noDatabase = -1;

export interface DatabaseUse {
  /** True if the command accesses every database. */
  readonly all: boolean;
  readonly selected: boolean;
  /** The positions of the arguments that are database numbers. */
  named(args: Args): number[];
}

const withoutData = new Set(
  "fast slow blocking admin dangerous connection pubsub transaction scripting".split(" "),
);

function afterDb(args: Args): number[] {
  const found: number[] = [];
  for (let at = 2; at + 1 < args.count; at++) if (args.is(at, "db")) found.push(at + 1);
  return found;
}

const none: DatabaseUse = { all: false, selected: false, named: () => [] };
const selected: DatabaseUse = { ...none, selected: true };
const all: DatabaseUse = { ...none, all: true };

const special: ReadonlyMap<string, DatabaseUse> = new Map([
  ["select", { ...none, named: () => [0] }],
  ["swapdb", { ...none, named: () => [0, 1] }],
  ["move", { ...selected, named: () => [1] }],
  ["copy", { ...selected, named: afterDb }],
  ["cluster|countkeysinslot", all],
  ["cluster|getkeysinslot", all],
  ["flushall", all],
  ["debug", all],
  ["sync", all],
  ["psync", all],
]);

/** @param name - Full name in lower case. */
export function databaseUseOf(name: string, hasKeys: boolean): DatabaseUse {
  const hasData = findListed(name)?.categories.some((one) => !withoutData.has(one)) ?? true;
  return special.get(name) ?? (hasKeys || hasData ? selected : none);
}

/**
 * Checks a call against the allowed databases. An argument that is not a number passes, because the
 * command refuses it.
 * @returns null if the call is allowed, otherwise the position of the argument that names a
 *   forbidden database, or -1 if there is no such argument.
 */
export function deniedDatabase(
  allowed: ReadonlySet<number>,
  use: DatabaseUse,
  args: Args,
  db: number,
): number | null {
  if (use.all || (use.selected && db !== noDatabase && !allowed.has(db))) return -1;
  for (const at of use.named(args)) {
    const named = at < args.count ? parseInt64(args.buffer, args.start(at), args.end(at)) : null;
    if (named !== null && !allowed.has(Number(named))) return at;
  }
  return null;
}
