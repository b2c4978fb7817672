/**
 * The rows that flow through an aggregation, and the mapping from property names to their columns.
 * A column that comes from the index or from a document is filled in on first use, so a pipeline
 * reads only the documents that it needs.
 * @module
 */

import { type Cell, shownValue } from "../expressions/cells.ts";
import type { Scalar, Value } from "../expressions/values.ts";
import { sortKeyOf } from "../query/index-view.ts";
import { unknownProperty } from "../query/results.ts";
import { hasFlag } from "../schema/schema.ts";
import { type Attribute, type Loader, type RowSource, showsMatches } from "./row-source.ts";

/** The `doc` of a row that GROUPBY has produced. */
export const noDocument = -1;

export interface Row {
  readonly doc: number;
  /** By the slot of each column. Undefined until the value is loaded or computed. */
  readonly values: (Cell | undefined)[];
}

export interface Column {
  readonly slot: number;
  /** Absent if a step of the pipeline computes the value. */
  readonly load?: Loader;
  /** What `load` loads. */
  readonly attribute?: Attribute;
  readonly readsDocument?: boolean;
  /** True if the value may have lost its case, which a later LOAD restores. */
  readonly isSortKey?: true;
}

export function cellIn(row: Row, { slot, load }: Column): Cell {
  const known = row.values[slot];
  if (known !== undefined) return known;
  const value = load?.(row.doc) ?? null;
  row.values[slot] = value;
  return value;
}

/** The properties that exist at one point of a pipeline. */
export class RowLayout {
  /** The properties of a reply, in order. */
  readonly columns = new Map<string, Column>();
  /** True once a step uses a column that is read from documents. */
  usesDocuments = false;
  /** The attributes of all columns, and of those that a step reads. */
  readonly attributes = new Set<Attribute>();
  readonly usedAttributes = new Set<Attribute>();
  /** Null after GROUPBY, when rows no longer belong to documents. */
  private readonly source: RowSource | null;
  /** Null before `LOAD *`. */
  private all: Loader | null = null;
  private slots = 0;

  constructor(source: RowSource | null) {
    this.source = source;
  }

  get hasDocuments(): boolean {
    return this.source !== null;
  }

  /** Adds a column. Earlier steps keep the old column if the name already exists. */
  define(name: string, source: Omit<Column, "slot"> = {}): Column {
    const column = { ...source, slot: this.slots++ };
    this.columns.set(name, column);
    return column;
  }

  /**
   * Finds the column that a step reads. A field of the schema is loaded automatically.
   * @throws CommandError if there is no such property.
   */
  use(name: string): Column {
    const field = this.source?.schema.field(name);
    const isLoadable = field !== undefined || name === "__key" || this.all !== null;
    if (!this.columns.has(name) && !isLoadable) throw unknownProperty(name);
    const column = this.columns.get(name) ?? this.define(name, this.sourceOf(name, false));
    this.usesDocuments ||= column.readsDocument === true;
    if (column.attribute !== undefined) this.usedAttributes.add(column.attribute);
    return column;
  }

  /** Adds a column for LOAD. */
  load(name: string, alias: string): void {
    const computed = this.columns.get(name);
    if (computed === undefined || computed.isSortKey) this.define(alias, this.sourceOf(name, true));
    else this.columns.set(alias, computed);
  }

  /** Implements `LOAD *`. */
  loadAll(): void {
    if (this.all !== null) return;
    this.all = this.from("all").load;
    for (const [name, { isSortKey }] of this.columns) if (isSortKey) this.load(name, name);
  }

  /** Describes a column that shows an attribute of the documents. */
  from(attribute: Attribute): { readonly attribute: Attribute; readonly load: Loader } {
    this.attributes.add(attribute);
    return { attribute, load: (this.source as RowSource).loader(attribute) };
  }

  /** @param isExplicit - True for LOAD, which shows a value as it is in the document. */
  private sourceOf(name: string, isExplicit: boolean): Omit<Column, "slot"> {
    const { source } = this;
    if (source === null) throw unknownProperty(name);
    const { schema, budget } = source;
    if (name === "__key") return this.from("key");
    const field = schema.field(name);
    const isJson = schema.definition.keyType === "JSON";
    if (field !== undefined && !(isJson && isExplicit)) {
      const isStored = ["NUMERIC", "TAG"].includes(field.type) || hasFlag(field, "SORTABLE");
      const readsDocument = !isStored || showsMatches(field, source.allMatches === true);
      const { attribute, load } = this.from(`field:${name}`);
      if (isJson || isExplicit || this.all !== null) return { readsDocument, attribute, load };
      const sortKey: Loader = (doc) => sortKeyOf(field, load(doc) as Scalar, source.budget);
      return { readsDocument, attribute, load: sortKey, isSortKey: true };
    }
    if (schema.locationOf(name, budget) === null) return {};
    return { readsDocument: true, ...this.from(`stored:${name}`) };
  }

  /** True if `propertiesOf` reads the row's document. */
  get showsDocuments(): boolean {
    return this.all !== null || this.columns.values().some((column) => column.readsDocument);
  }

  /** The names and values of a row in a reply. A document's missing values are left out. */
  propertiesOf(row: Row): [name: string, value: Value][] {
    const properties = new Map<string, Value>();
    const others: [string, Value][] = [];
    for (const [name, column] of this.columns) {
      const value = cellIn(row, column);
      if (value !== null || column.load === undefined) properties.set(name, shownValue(value));
    }
    const all = (this.all?.(row.doc) ?? []) as readonly Scalar[];
    for (let at = 0; at < all.length; at += 2) {
      const name = all[at] as string;
      const column = this.columns.get(name);
      if (column === undefined) others.push([name, all[at + 1]]);
      // A step has used the field, perhaps as a rounded number.
      else if (column.attribute === `field:${name}`) properties.set(name, all[at + 1]);
    }
    return [...properties, ...others];
  }
}
