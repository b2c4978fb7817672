/**
 * Assigns a number to every command that ACL rules can refer to, and finds them by name and by
 * category.
 * @module
 */
import { categoriesOf, serverCategories } from "../commands/categories.ts";
import { categories } from "../commands/command.ts";
import { commands } from "../commands/table.ts";
import { batchedActions, queueActions, queueCommandName, queueContainer } from "./queue-actions.ts";

interface ListedCommand {
  /** Position in `listedCommands`. Never stored, because it changes when commands are added. */
  readonly id: number;
  /** The full name, such as "client|list". */
  readonly name: string;
  readonly categories: readonly string[];
  /** Ids of the subcommands of a container. */
  readonly subcommands: readonly number[];
}

/** All commands, sorted by name. */
export const listedCommands: readonly ListedCommand[] = listed();

const byName = new Map(listedCommands.map((command) => [command.name, command]));
for (const name of batchedActions.map(queueCommandName))
  byName.set(`${name}batch`, byName.get(name) as ListedCommand);

function listed(): ListedCommand[] {
  const all = new Map(serverCategories);
  for (const spec of commands.flatMap((each) => [each, ...(each.subcommands ?? [])]))
    all.set(spec.name, categoriesOf(spec));
  // A container has no categories, so that a category rule cannot affect all of its subcommands.
  all.set(queueContainer, []);
  for (const [action, kind] of Object.entries(queueActions))
    all.set(queueCommandName(action), kind.categories);
  const names = [...all.keys()].sort();
  const byPrefix = Map.groupBy(names.keys(), (id) => /^.*\|/.exec(names[id])?.[0]);
  return names.map((name, id) => ({
    id,
    name,
    categories: all.get(name) ?? [],
    subcommands: byPrefix.get(`${name}|`) ?? [],
  }));
}

/** @param name - Case-insensitive. */
export function findListed(name: string): ListedCommand | undefined {
  return byName.get(name.toLowerCase());
}

/** Returns the ids of the commands in a category, or undefined if the category does not exist. */
export function idsIn(category: string): readonly number[] | undefined {
  return idsByCategory.get(category.toLowerCase());
}

const idsByCategory = new Map<string, number[]>(
  categories.map((category) => [
    category,
    listedCommands.filter((each) => each.categories.includes(category)).map(({ id }) => id),
  ]),
);
