/**
 * The replicated rows that hold the stored settings. A row whose name has no space is a user, so
 * the name of every other row must contain one. All rows share one table, because a setting must
 * change atomically with the record of what it revokes. See docs/formats/internal-database.md.
 * @module
 */
import { CommandError } from "../state/keyspace/errors.ts";
import type { RowChange } from "../state/keyspace/stored-rows.ts";

/** Maximum number of attempts to change a row that others are changing concurrently. */
const attemptsMax = 100;

/** The table, which all replicas share. */
export interface SharedUsers {
  readonly all: ReadonlyMap<string, string>;
  /**
   * Changes rows. Resolves when the change is durable and applied, or with false if nothing
   * changed, because one of the rows did not have the expected text.
   * @throws CommandError if the node does not accept writes.
   */
  change(changes: readonly RowChange[]): Promise<boolean>;
  /** Called with the row's name while a change is applied. It must not call the engine. */
  onChange: (name: string) => void;
}

export class Rows {
  private shared: SharedUsers;
  private readonly onChange: (name: string) => void;
  /** The names of the rows with each prefix that has been asked for, so that no command scans. */
  private readonly indexes = new Map<string, Set<string>>();

  constructor(shared: SharedUsers, onChange: (name: string) => void) {
    this.shared = shared;
    this.onChange = onChange;
    shared.onChange = (name) => this.changed(name);
  }

  /** Switches to another table, without reporting the differences. */
  use(shared: SharedUsers): void {
    this.shared.onChange = () => {};
    this.shared = shared;
    this.indexes.clear();
    shared.onChange = (name) => this.changed(name);
  }

  private changed(name: string): void {
    for (const [prefix, names] of this.indexes) {
      if (!this.all.has(name)) names.delete(name);
      else if (name.startsWith(prefix)) names.add(name);
    }
    this.onChange(name);
  }

  get all(): ReadonlyMap<string, string> {
    return this.shared.all;
  }

  /** The row's text, or "" if it does not exist. */
  get(name: string): string {
    return this.all.get(name) ?? "";
  }

  /** @param prefix - A constant, because its index is kept for good. */
  namesWith(prefix: string): string[] {
    const find = () => new Set(this.all.keys().filter((name) => name.startsWith(prefix)));
    return [...this.indexes.getOrInsertComputed(prefix, find)];
  }

  /** A change that succeeds only while the row has its present text. "" deletes the row. */
  change(name: string, to: string): RowChange {
    return { name, from: this.get(name), to };
  }

  /**
   * Makes changes in one write.
   * @param plan - It is called again if the same rows were changed concurrently.
   * @param write - Defaults to a write proposed by this node.
   * @throws CommandError if the node does not accept writes.
   */
  async commit(plan: () => RowChange[], write?: SharedUsers["change"]): Promise<void> {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const changes = plan();
      if (changes.length === 0 || (await (write?.(changes) ?? this.shared.change(changes)))) return;
    }
    throw new CommandError("ERR other clients keep changing the same users; try again");
  }
}
