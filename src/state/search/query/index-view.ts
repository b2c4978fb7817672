/**
 * An index that is up to date, together with access to its documents.
 * @module
 */

import { assert } from "../../../base/assert.ts";
import { type Budget, price } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { type DocumentReader, type StoredDocument, valueAt } from "../documents/document.ts";
import { type Cell, nullCell } from "../expressions/cells.ts";
import type { Scalar } from "../expressions/values.ts";
import type { DocumentTable } from "../index/document-table.ts";
import type { SearchIndex } from "../index/search-index.ts";
import { type Field, hasFlag, type Schema } from "../schema/schema.ts";
import { BitSet } from "../structures/bit-set.ts";
import { caseByteUnits, toLowerCase } from "../text/tokenizer.ts";
import type { VectorScan } from "../vectors/vector-scan.ts";

/** The cost of opening a document, and of reading a string from the index. */
const documentUnits = 600;
const storedTextUnits = 30;
/** Maximum length of a value that is sorted, grouped or used in an expression. */
const textBytesMax = 64 << 20;

export class IndexView {
  readonly index: SearchIndex;
  readonly schema: Schema;
  readonly documents: DocumentTable;
  /**
   * The background scans that earlier attempts of this query have started. Null if the query cannot
   * wait for one.
   */
  readonly scans: VectorScan[] | null;
  /**
   * One byte per hash slot, which is 1 if the group owns it. Null unless the group may also have
   * keys of other slots, as it does during a slot migration.
   */
  ownedSlots: Uint8Array | null = null;
  private readonly reader: DocumentReader;

  constructor(index: SearchIndex, reader: DocumentReader, scans: VectorScan[] | null) {
    assert(index.documents.backlogLength === 0, "a query would read an outdated index");
    this.scans = scans;
    this.index = index;
    this.schema = index.schema;
    this.documents = index.documents;
    this.reader = reader;
  }

  /** The budget of the current read. */
  get budget(): Budget {
    return this.reader.budget;
  }

  /** The documents that a query may return. Each call may compute them again. */
  get visible(): BitSet {
    const { ownedSlots, documents } = this;
    if (ownedSlots === null) return documents.searchable;
    this.budget.pay(documents.count);
    return documents.inSlots(documents.searchable, ownedSlots);
  }

  /** Creates an empty set of documents, and charges for a few passes over it. */
  newSet(): BitSet {
    const { capacity } = this.documents.searchable;
    this.budget.pay(price.kept + capacity / 32);
    return new BitSet(capacity);
  }

  /** Creates a zero for each document id. @throws OverBudget */
  newColumn(): Float64Array {
    const { end } = this.documents.keys.ids;
    this.budget.pay(end / 2);
    this.budget.hold(8 * end);
    return new Float64Array(end);
  }

  /** Calls `use` with a searchable document. @returns null if the key no longer exists. */
  read<Result>(doc: number, use: (document: StoredDocument) => Result): Result | null {
    this.budget.pay(documentUnits);
    return this.reader.read(this.documents.keyOf(doc), this.schema.definition.keyType, use);
  }

  /** See `DocumentReader.prefetch`. */
  prefetch(docs: Iterable<number>): void {
    this.reader.prefetch(Iterator.from(docs).map((doc) => this.documents.keyOf(doc)));
  }

  /**
   * The first value of a field: a number for NUMERIC, otherwise text. It comes from the index if
   * possible, and otherwise from the document.
   */
  valueOf(field: Field, doc: number): Scalar {
    const indexed = this.index.of(field);
    if (!indexed.present.has(doc)) return null;
    if (field.type === "NUMERIC") return indexed.numbers?.firstOf(doc) ?? null;
    this.budget.pay(storedTextUnits);
    const fromDocument = (document: StoredDocument): string | null =>
      textOf(valueAt(document, field.location, this.budget));
    const stored = indexed.storedText(doc);
    if (stored !== undefined) return stored;
    const isIndexedTag = field.type === "TAG" && !hasFlag(field, "NOINDEX");
    const isNull =
      isIndexedTag && !Buffer.isBuffer(field.location) && !indexed.inverted?.hasTerms(doc);
    return isNull ? null : this.read(doc, fromDocument);
  }

  /** The cell for a field without a value. A JSON null is missing only if the field is SORTABLE. */
  emptyCellOf(field: Field, doc: number): Cell {
    const isNull = this.index.of(field).present.has(doc) && !hasFlag(field, "SORTABLE");
    return isNull && this.schema.features.has("search-typed-values") ? nullCell : null;
  }
}

/** The value by which a field is sorted. In a hash, SORTABLE ignores case unless it has UNF. */
export function sortKeyOf(field: Field, value: Scalar, budget: Budget): Scalar {
  const isJson = !Buffer.isBuffer(field.location);
  const keepsCase = isJson || hasFlag(field, "UNF") || hasFlag(field, "CASESENSITIVE");
  const isFolded = typeof value === "string" && hasFlag(field, "SORTABLE") && !keepsCase;
  if (!isFolded) return value;
  budget.pay(value.length * caseByteUnits);
  return toLowerCase(value);
}

/** Converts a value from a document. @throws CommandError if it is too long for a string. */
export function textOf(bytes: Buffer | null): string | null {
  if (bytes !== null && bytes.length > textBytesMax)
    throw new CommandError(`ERR a value in a query may have at most ${textBytesMax} bytes`);
  return bytes?.toString("latin1") ?? null;
}
