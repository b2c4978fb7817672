/**
 * The record of the values that were appended to one list, and of what the client was told.
 * @module
 */

type Outcome = "acknowledged" | "refused" | "unknown";

export class Appends {
  private readonly outcomes = new Map<string, Outcome>();

  record(value: string, outcome: Outcome): void {
    this.outcomes.set(value, outcome);
  }

  /** The values that a read must return if it begins now. */
  get required(): string[] {
    return [...this.outcomes.keys()].filter((value) => this.outcomes.get(value) === "acknowledged");
  }

  /** @returns what is wrong with the result of a read. Later reads must contain its values too. */
  compare(required: readonly string[], found: readonly string[]): string[] {
    const seen = new Set<string>();
    const wrong: string[] = [];
    for (const value of found) {
      const outcome = this.outcomes.get(value) ?? "never sent";
      if (seen.has(value)) wrong.push(`${value} was applied twice`);
      else if (outcome === "unknown") this.record(value, "acknowledged");
      else if (outcome !== "acknowledged") wrong.push(`${value} exists, but was ${outcome}`);
      seen.add(value);
    }
    return [...wrong, ...required.filter((one) => !seen.has(one)).map((one) => `${one} is lost`)];
  }
}
