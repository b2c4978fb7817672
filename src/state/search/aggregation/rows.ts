/**
 * The rows that flow through an aggregation, and the mapping from property names to their columns.
 * A column that comes from the index or from a document is filled in on first use, so a pipeline
 * reads only the documents that it needs.
 * @module
 */
import type { Scalar, Value } from "../expressions/values.ts";
import { unknownProperty } from "../query/results.ts";
import { type Field, hasFlag } from "../schema/schema.ts";
import type { Attribute, Loader, RowSource } from "./row-source.ts";

/** The `doc` of a row that GROUPBY has produced. */
export const noDocument = -1;

export interface Row {
  readonly doc: number;
  /** By the slot of each column. Undefined until the value is loaded or computed. */
  readonly values: (Value | undefined)[];
}

export interface Column {
  readonly slot: number;
  /** Absent if a step of the pipeline computes the value. */
  readonly load?: Loader;
  /** What `load` loads. */
  readonly attribute?: Attribute;
  readonly readsDocument?: boolean;
  /** The field of the schema that the column shows, if any. */
  readonly field?: Field | undefined;
}

export function valueIn(row: Row, { slot, load }: Column): Value {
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
    if (computed === undefined) this.define(alias, this.sourceOf(name, true));
    else this.columns.set(alias, computed);
  }

  /** Implements `LOAD *`. */
  loadAll(): void {
    this.all = this.from("all").load;
  }

  /** Describes a column that shows an attribute of the documents. */
  from(attribute: Attribute): { readonly attribute: Attribute; readonly load: Loader } {
    this.attributes.add(attribute);
    return { attribute, load: (this.source as RowSource).loader(attribute) };
  }

  /** @param isExplicit - True for LOAD, which shows a JSON value as it is in the document. */
  private sourceOf(name: string, isExplicit: boolean): Omit<Column, "slot"> {
    if (this.source === null) throw unknownProperty(name);
    const { schema, budget } = this.source;
    if (name === "__key") return this.from("key");
    const field = schema.field(name);
    const isJson = schema.definition.keyType === "JSON";
    if (field !== undefined && !(isJson && isExplicit)) {
      const isStored = ["NUMERIC", "TAG"].includes(field.type) || hasFlag(field, "SORTABLE");
      return { field, readsDocument: !isStored, ...this.from(`field:${name}`) };
    }
    if (schema.locationOf(name, budget) === null) return {};
    return { field, readsDocument: true, ...this.from(`stored:${name}`) };
  }

  /** True if `propertiesOf` reads the row's document. */
  get showsDocuments(): boolean {
    return this.all !== null || this.columns.values().some((column) => column.readsDocument);
  }

  /** The names and values of a row in a reply. A document's missing values are left out. */
  propertiesOf(row: Row): [name: string, value: Value][] {
    const properties: [string, Value][] = [];
    for (const [name, column] of this.columns) {
      const value = valueIn(row, column);
      if (value !== null || column.load === undefined) properties.push([name, value]);
    }
    const all = (this.all?.(row.doc) ?? []) as readonly Scalar[];
    for (let at = 0; at < all.length; at += 2) {
      const name = all[at] as string;
      if (!this.columns.has(name)) properties.push([name, all[at + 1]]);
    }
    return properties;
  }
}
