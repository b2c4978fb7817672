/**
 * A group's *environment* is the state that affects how Redis keys behave but does not migrate with
 * them: users, functions and settings. Clients would lose or gain access if their keys moved to a
 * group with a different environment. A new group therefore copies the environment of an existing
 * group, and a slot migration first compares the environments of its two groups.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import { type CallOptions, call, unlessError } from "../../../replica/api/call.ts";
import type { Replica } from "../../../replica/replica.ts";
import { Args } from "../../../state/commands/args.ts";
import type { CommandSpec } from "../../../state/commands/command.ts";
import { commandNamed, withoutContainer } from "../../../state/commands/table.ts";
import { isInheritedRow } from "../../../stored-settings/inherited.ts";
import { parameterRows } from "../../../stored-settings/parameters.ts";

export const usersPart = "ACL users";
const parts = [usersPart, "functions", "settings"] as const;

type Pairs = readonly (readonly [name: string, value: string])[];

/** All strings hold binary data in Latin-1, with one character per byte. */
export interface Environment {
  /**
   * The stored ACL users, and the other records in their table that a new group inherits, such as
   * settings (see `isInheritedRow`).
   */
  readonly rows: Pairs;
  /** The source code of each function library, sorted. */
  readonly libraries: readonly string[];
  /** The size thresholds of the compact encodings, which all nodes of a group share. */
  readonly limits: Pairs;
}

/** Runs FUNCTION with these arguments. @throws CommandError, NODE_NOT_LEADER. */
export async function functionCommand({ engine }: Replica, words: string[], options?: CallOptions) {
  const args = Args.from(words.map((word) => Buffer.from(word, "latin1")));
  const spec = withoutContainer(commandNamed("function") as CommandSpec, args);
  return unlessError(await call(engine, spec, 0, args, options));
}

/**
 * Reads this group's users, functions and settings, including every change that was acknowledged
 * before the call.
 * @throws NODE_NOT_LEADER.
 */
export async function readEnvironment(replica: Replica): Promise<Environment> {
  const { sharedSettings } = replica.engine;
  const listed = (await functionCommand(replica, ["list", "withcode"])) as Buffer[][];
  return {
    rows: [...replica.databases.users.all].filter(([name]) => isInheritedRow(name)),
    libraries: listed.map((fields) => (fields.at(-1) as Buffer).toString("latin1")).sort(),
    limits: sharedSettings.names.map((name) => [name, sharedSettings.get(name)]),
  };
}

/**
 * Returns one digest each for the users, the functions and the settings.
 * @throws NODE_NOT_LEADER, GROUP_SETUP_PENDING.
 */
export async function environmentOf(replica: Replica): Promise<string[]> {
  const { engine, node } = replica;
  const { rows, libraries, limits } = await readEnvironment(replica);
  engine.slots.requireSetup();
  const settings = [...limits, ...rows.filter(([name]) => name.startsWith(parameterRows))];
  return [[...engine.users.storedRules], libraries, settings].map((items) => {
    const text = JSON.stringify(items.map(String).sort());
    return node.primitives.sha256(Buffer.from(text)).toString("hex");
  });
}

/**
 * Compares the digests of two groups (from `environmentOf`), and returns which of "ACL users",
 * "functions" and "settings" differ.
 */
export function differences(one: readonly string[], other: readonly string[]): string[] {
  return parts.filter((_, n) => one[n] !== other[n]);
}

/**
 * Refuses a slot migration between groups whose users, functions or settings differ.
 * @param differing - The result of `differences` for the two groups.
 * @throws SLOTS_GROUPS_DIFFER.
 */
export function requireSame(source: number, target: number, differing: readonly string[]): void {
  if (differing.length === 0) return;
  const detail = `groups ${source} and ${target} have different ${differing.join(" and ")}`;
  throw new StrongroomError("SLOTS_GROUPS_DIFFER", detail);
}
