/**
 * Remembers the compaction rules of the time series that were read. Hazard: a feed reports only the
 * key that a command names. A late sample or TS.DEL also corrects the destinations of that series,
 * and renaming a destination changes the rule in its source.
 * @module
 */
import type { Value } from "../../resp/values.ts";
import { destinationsIn } from "../series-info.ts";
import { fieldOf } from "./source.ts";

/** The names have one character per byte. */
interface Links {
  readonly source: string | undefined;
  readonly destinations: readonly string[];
}

const nameOf = (key: Buffer): string => key.toString("latin1");

export class RuleLinks {
  /** By database and name. */
  private readonly links = new Map<string, Links>();

  /** @param info - The reply to TS.INFO. */
  note(database: number, key: Buffer, info: Value): void {
    const id = `${database} ${nameOf(key)}`;
    const source = (fieldOf(info, "sourceKey") as Buffer | null)?.toString("latin1");
    const destinations = destinationsIn(info).map(nameOf);
    if (source === undefined && destinations.length === 0) this.links.delete(id);
    else this.links.set(id, { source, destinations });
  }

  /** The destinations of these keys, and their sources whose last copy lacked the rule. */
  partnersOf(database: number, names: readonly string[]): string[] {
    if (this.links.size === 0) return [];
    const linksOf = (name: string): Links | undefined => this.links.get(`${database} ${name}`);
    return names.flatMap((name) => {
      const { source, destinations = [] } = linksOf(name) ?? {};
      const isKnown = source === undefined || linksOf(source)?.destinations.includes(name);
      return isKnown ? destinations : [source, ...destinations];
    });
  }
}
