/**
 * The rows that flow through an aggregation, and the mapping from property names to their columns.
 * A column that comes from the index or from a document is filled in on first use, so a pipeline
 * reads only the documents that it needs.
 * @module
 */
import { allAttributes, scalarAt, valueAt } from "../documents/document.ts";
import type { Value } from "../expressions/values.ts";
import { textOf } from "../query/index-view.ts";
import { type QueryResults, unknownProperty } from "../query/results.ts";
import { type Field, hasFlag } from "../schema/schema.ts";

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
  readonly load?: (doc: number) => Value;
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
  /** True after `LOAD *`. */
  loadsAll = false;
  /** True once a step uses a column that is read from documents. */
  usesDocuments = false;
  /** Null after GROUPBY, when rows no longer belong to documents. */
  private readonly results: QueryResults | null;
  /** True in dialect 3. See `valueAt`. */
  private readonly allMatches: boolean;
  private slots = 0;

  constructor(results: QueryResults | null, allMatches = false) {
    this.results = results;
    this.allMatches = allMatches;
  }

  get hasDocuments(): boolean {
    return this.results !== null;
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
    const field = this.results?.view.schema.field(name);
    const isLoadable = field !== undefined || name === "__key" || this.loadsAll;
    if (!this.columns.has(name) && !isLoadable) throw unknownProperty(name);
    const column = this.columns.get(name) ?? this.define(name, this.sourceOf(name, false));
    this.usesDocuments ||= column.readsDocument === true;
    return column;
  }

  /** Adds a column for LOAD. */
  load(name: string, alias: string): void {
    const computed = this.columns.get(name);
    if (computed === undefined) this.define(alias, this.sourceOf(name, true));
    else this.columns.set(alias, computed);
  }

  /** @param isExplicit - True for LOAD, which shows a JSON value as it is in the document. */
  private sourceOf(name: string, isExplicit: boolean): Omit<Column, "slot"> {
    if (this.results === null) throw unknownProperty(name);
    const { view } = this.results;
    if (name === "__key") return { load: (doc) => view.documents.keys.strings.text(doc) };
    const field = view.schema.field(name);
    const isJson = view.schema.definition.keyType === "JSON";
    if (field !== undefined && !(isJson && isExplicit)) {
      const isStored = ["NUMERIC", "TAG"].includes(field.type) || hasFlag(field, "SORTABLE");
      return { field, readsDocument: !isStored, load: (doc) => view.valueOf(field, doc) };
    }
    const location = view.schema.locationOf(name, view.budget);
    if (location === null) return {};
    const load = (doc: number): Value =>
      view.read(doc, (document) => {
        if (this.allMatches) return textOf(valueAt(document, location, view.budget, true));
        const value = scalarAt(document, location, view.budget);
        return typeof value === "number" ? value : textOf(value);
      });
    return { field, readsDocument: true, load };
  }

  /** True if `propertiesOf` reads the row's document. */
  get showsDocuments(): boolean {
    return this.loadsAll || this.columns.values().some((column) => column.readsDocument);
  }

  /** The names and values of a row in a reply. A document's missing values are left out. */
  propertiesOf(row: Row): [name: string, value: Value][] {
    const properties: [string, Value][] = [];
    for (const [name, column] of this.columns) {
      const value = valueIn(row, column);
      if (value !== null || column.load === undefined) properties.push([name, value]);
    }
    if (!this.loadsAll || this.results === null) return properties;
    const { view } = this.results;
    const all = view.read(row.doc, (stored) => allAttributes(stored, view.budget, this.allMatches));
    for (const [bytes, value] of all ?? []) {
      const name = textOf(bytes) as string;
      if (!this.columns.has(name)) properties.push([name, textOf(value)]);
    }
    return properties;
  }
}
