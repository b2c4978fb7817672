/**
 * Reads and changes the replicated rows that hold the index definitions and their aliases. Indexes
 * and aliases have separate rows, but an index hides an alias of the same name. Each change
 * raises a version number, from which the groups of a cluster tell whose rows are the newest.
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import { raiseIndexVersion, versionRow } from "../../keyspace/index-rows.ts";
import type { TextRows } from "../../keyspace/stored-rows.ts";
import { type IndexDefinition, searchLimits } from "./definition.ts";

const indexRow = "index:";
const aliasRow = "alias:";

export class IndexCatalog {
  private readonly rows: TextRows;

  constructor(rows: TextRows) {
    this.rows = rows;
  }

  get version(): number {
    return Number(this.rows.all.get(versionRow) ?? 0);
  }

  /**
   * A string that is equal in two groups if they agree on what a read depends on.
   * @param index - The index or alias that the read uses, or null if it uses all of them.
   */
  basisOf(index: string | null): string {
    if (index === null) return JSON.stringify([this.version, this.names]);
    const name = this.resolve(index);
    return name === undefined ? "" : `${this.textOf(name)}${name}`;
  }

  /** The names of all indexes, in sorted order. */
  get names(): string[] {
    return this.namesAfter(indexRow);
  }

  /** The stored form of an index's definition, or undefined if there is no such index. */
  textOf(name: string): string | undefined {
    return this.rows.all.get(indexRow + name);
  }

  /** @param name - An existing index. */
  definitionOf(name: string): IndexDefinition {
    return JSON.parse(this.textOf(name) as string);
  }

  /** The name of the index that an alias refers to, or undefined if there is no such alias. */
  targetOf(alias: string): string | undefined {
    return this.rows.all.get(aliasRow + alias)?.slice(indexRow.length);
  }

  /** Returns the name of the index with this name or alias, or undefined if there is none. */
  resolve(name: string): string | undefined {
    return this.textOf(name) === undefined ? this.targetOf(name) : name;
  }

  aliasesOf(name: string): string[] {
    return this.namesAfter(aliasRow).filter((alias) => this.targetOf(alias) === name);
  }

  /** Creates or replaces an index. @throws CommandError, without a change, at a limit. */
  put(name: string, definition: IndexDefinition): void {
    const { indexesMax, definitionBytesMax, catalogBytesMax } = searchLimits;
    const text = JSON.stringify({ ...definition, version: this.version });
    const others = this.names.filter((other) => other !== name);
    const bytes = others.reduce((sum, other) => sum + (this.textOf(other)?.length ?? 0), 0);
    if (text.length > definitionBytesMax)
      throw new CommandError(
        `ERR an index definition may have at most ${definitionBytesMax} bytes`,
      );
    if (others.length >= indexesMax)
      throw new CommandError(`ERR there are already ${indexesMax} indexes; drop one first`);
    if (bytes + text.length > catalogBytesMax)
      throw new CommandError(`ERR all index definitions may have at most ${catalogBytesMax} bytes`);
    this.set(indexRow + name, text);
  }

  /** Removes an index and its aliases. */
  drop(name: string): void {
    for (const alias of this.aliasesOf(name)) this.deleteAlias(alias);
    this.set(indexRow + name, "");
  }

  /** Creates or redirects an alias. @throws CommandError, without a change, at the limit. */
  setAlias(alias: string, name: string): void {
    const { aliasesMax } = searchLimits;
    if (this.targetOf(alias) === undefined && this.namesAfter(aliasRow).length >= aliasesMax)
      throw new CommandError(`ERR there are already ${aliasesMax} aliases; delete one first`);
    this.set(aliasRow + alias, indexRow + name);
  }

  deleteAlias(alias: string): void {
    this.set(aliasRow + alias, "");
  }

  private set(row: string, text: string): void {
    this.rows.set(row, text);
    raiseIndexVersion(this.rows);
  }

  private namesAfter(kind: string): string[] {
    const rows = [...this.rows.all.keys()].filter((row) => row.startsWith(kind));
    return rows.map((row) => row.slice(kind.length)).sort();
  }
}
