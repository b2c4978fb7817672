/**
 * The CONFIG parameters that are stored beside the users, and the values that already apply to this
 * node while they are being stored.
 * @module
 */
import type { RowChange } from "../state/keyspace/stored-rows.ts";
import type { Rows } from "./rows.ts";

/** Prefix for the name of a CONFIG parameter. Such a row contains "=" followed by the value. */
export const parameterRows = "config ";

export class StoredParameters {
  private readonly rows: Rows;
  private readonly onChange: (row: string) => void;
  private readonly pending = new Map<string, { readonly value: string }>();

  /** @param onChange - Called with the name of a row whose value `anticipate` has changed. */
  constructor(rows: Rows, onChange: (row: string) => void) {
    this.rows = rows;
    this.onChange = onChange;
  }

  /** False while a value applies to this node that the rows may lack. */
  get isStored(): boolean {
    return this.pending.size === 0;
  }

  /** The value in the rows, if any. */
  stored(name: string): string | undefined {
    return this.rows.all.get(parameterRows + name)?.slice(1);
  }

  /** Like `stored`, but includes the effect of `anticipate`. */
  get(name: string): string | undefined {
    return this.pending.get(name)?.value ?? this.stored(name);
  }

  /**
   * Puts parameters into effect on this node, until they are stored.
   * @returns a function that returns to the stored values, unless a later call has replaced these.
   */
  anticipate(values: ReadonlyMap<string, string>): () => void {
    const entries = [...values].map(([name, value]) => [name, { value }] as const);
    for (const [name, entry] of entries) {
      this.pending.set(name, entry);
      this.onChange(parameterRows + name);
    }
    return () => {
      for (const [name, entry] of entries) {
        if (this.pending.get(name) !== entry) continue;
        this.pending.delete(name);
        this.onChange(parameterRows + name);
      }
    };
  }

  /** The changes that store these values. Null removes one. */
  storing(values: ReadonlyMap<string, string | null>): RowChange[] {
    return [...values].map(([name, value]) =>
      this.rows.change(parameterRows + name, value === null ? "" : `=${value}`),
    );
  }
}
