/**
 * The command rules of a selector since its last `+@all` or `-@all`, in their order, without those
 * that later ones have superseded. Hazard: rules such as `+select|0` are unlimited in number, so
 * adding one must not look at all others.
 * @module
 */

export class CommandRules {
  /** By their names, which are the rules without the sign. */
  private readonly rules = new Map<string, string>();
  /** The names of the rules for each command's subcommands or first arguments. */
  private readonly parts = new Map<string, Set<string>>();

  get all(): string[] {
    return [...this.rules.values()];
  }

  clear(): void {
    this.rules.clear();
    this.parts.clear();
  }

  /** Appends a rule, and drops the earlier ones for its name, its subcommands and its arguments. */
  add(rule: string): void {
    const name = rule.slice(1);
    for (const old of [name, ...(this.parts.get(name) ?? [])]) this.rules.delete(old);
    this.parts.delete(name);
    this.rules.set(name, rule);
    const bar = name.indexOf("|");
    if (bar >= 0) this.parts.getOrInsertComputed(name.slice(0, bar), () => new Set()).add(name);
  }
}
