/**
 * Describes where a node's configuration and the stored settings differ, for the log, `health` and
 * the library's warnings. Hazard: these texts are not encrypted, so they name a user only by the
 * number of its line, and never contain a password.
 * @module
 */
import type { Offer } from "./options.ts";

const itemsMax = 20;

/** A startup option whose value is not in effect. */
export interface IgnoredOption extends Pick<Offer, "name" | "label" | "command"> {
  /** True if it contains a grant that has been revoked. Otherwise it is merely overruled. */
  readonly isWithheld: boolean;
}

/** What is in effect although the configuration does not mention it. */
export interface Unlisted {
  readonly hasPassword: boolean;
  /** The parameters that evict keys or admit more clients, with their values. */
  readonly limits: ReadonlyMap<string, string>;
  /** The users without a line. Only the audit log may show their names. */
  readonly users: readonly string[];
}

/** The distinct items, as many as a message can hold. */
export function shortened(items: Iterable<string>): string[] {
  const all = [...new Set(items)];
  const more = all.length - itemsMax;
  return more > 0 ? [...all.slice(0, itemsMax), `${more} more`] : all;
}

export function labelsOf(options: readonly Pick<Offer, "label">[]): string[] {
  return shortened(options.map(({ label }) => label));
}

/** @param options - At least one. */
export function describeIgnored(options: readonly IgnoredOption[]): { what: string; todo: string } {
  const clause = (isWithheld: boolean, reason: string): string[] => {
    const labels = labelsOf(options.filter((one) => one.isWithheld === isWithheld));
    return labels.length === 0 ? [] : [`startup options (${labels.join(", ")}) ${reason}`];
  };
  const clauses = [
    ...clause(true, "are withheld, because they would bring back what has been revoked"),
    ...clause(false, "are overruled, because the database has other values"),
  ];
  const commands = shortened(options.flatMap(({ command }) => command ?? []));
  const otherwise =
    commands.length === 0 ? "" : `. If an option is right, apply it with: ${commands.join("; ")}`;
  return {
    what: clauses.join(", and "),
    todo: `the stored values are in effect, so copy them to the configuration${otherwise}`,
  };
}

/** @returns null if nothing is unlisted. */
export function describeUnlisted({ hasPassword, limits, users }: Unlisted): string | null {
  const items = [...limits].map(([name, value]) => `${name} ${value}`);
  if (hasPassword) items.push("a required password for the default user");
  if (users.length > 0) items.push(`${users.length} ACL user(s), whom the audit log names`);
  if (items.length === 0) return null;
  return (
    "these stored settings are in effect although the configuration lacks them: " +
    `${items.join(", ")}. A restart does not undo them, so use a command if one is not intended`
  );
}
