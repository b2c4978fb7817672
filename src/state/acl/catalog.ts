/**
 * All commands of Redis 7.0 with their ACL categories (categories.json, which
 * scripts/command-docs.ts writes). Rules may name commands that this server does not have, so that
 * the ACL file of a Redis server can be imported.
 * @module
 */
import { assert } from "../../base/assert.ts";
import table from "./categories.json" with { type: "json" };

export const categories = [
  "keyspace",
  "read",
  "write",
  "set",
  "sortedset",
  "list",
  "hash",
  "string",
  "bitmap",
  "hyperloglog",
  "geo",
  "stream",
  "pubsub",
  "admin",
  "fast",
  "slow",
  "blocking",
  "dangerous",
  "connection",
  "transaction",
  "scripting",
] as const;

/** Commands that are newer than Redis 7.0. */
const newer: Readonly<Record<string, string>> = {
  "client|no-touch": "slow connection",
  "client|setinfo": "slow connection",
};

export interface ListedCommand {
  /** Position in `listedCommands`. Never stored, because it changes with new commands. */
  readonly id: number;
  /** Full name, "client|list". */
  readonly name: string;
  readonly categories: readonly string[];
  /** Ids of the subcommands of a container. */
  readonly subcommands: readonly number[];
}

/** All commands in the order of their names. */
export const listedCommands: readonly ListedCommand[] = listed({ ...table, ...newer });

const byName = new Map(listedCommands.map((command) => [command.name, command]));

function listed(all: Readonly<Record<string, string>>): ListedCommand[] {
  const names = Object.keys(all).sort();
  return names.map((name, id) => ({
    id,
    name,
    categories: all[name].split(" "),
    subcommands: names.flatMap((other, n) => (other.startsWith(`${name}|`) ? [n] : [])),
  }));
}

/** @param name - In any case. */
export function findListed(name: string): ListedCommand | undefined {
  return byName.get(name.toLowerCase());
}

/** @param name - Full name of a command of this server, in lower case. */
export function listedCommand(name: string): ListedCommand {
  const found = byName.get(name);
  assert(found !== undefined, "a command without ACL categories");
  return found;
}

/** Commands of a category, by id; undefined if the category does not exist. */
export function idsIn(category: string): readonly number[] | undefined {
  return idsByCategory.get(category.toLowerCase());
}

const idsByCategory = new Map<string, number[]>(
  categories.map((category) => [
    category,
    listedCommands.filter((each) => each.categories.includes(category)).map(({ id }) => id),
  ]),
);
