/**
 * The documents that enter an aggregation. They come from this node's index, or from the groups of
 * a cluster (gathered-rows.ts).
 * @module
 */

import type { Budget } from "../../keyspace/budget.ts";
import type { HashSecret } from "../../keyspace/pages/hash.ts";
import { allAttributes } from "../documents/document.ts";
import { type Loaded, loadValue } from "../documents/loading.ts";
import { type Cell, labeled, nullCell, shownValue } from "../expressions/cells.ts";
import type { Value } from "../expressions/values.ts";
import { type IndexView, textOf } from "../query/index-view.ts";
import type { QueryResults } from "../query/results.ts";
import { type Field, hasFlag, type Schema } from "../schema/schema.ts";

/**
 * Names a value that each document provides. `field:` is the indexed value of a field, `stored:` is
 * a hash field or a JSON path as LOAD shows it, and `all` is the list of all names and values.
 */
export type Attribute = "key" | "score" | "all" | `${"distance" | "field" | "stored"}:${string}`;

export type Loader = (doc: number) => Cell;

/** The key of a group of GROUPBY, and the state of each reducer after some of its rows. */
export type PartialGroup = readonly [key: readonly Value[], ...states: (readonly Value[])[]];

/** Up to this many results enter the pipeline in a defined order. Sorting more costs too much. */
export const orderedMax = 10_000;

export interface RowSource {
  readonly schema: Schema;
  /** The budget of the current read. */
  readonly budget: Budget;
  /** True if JSON values are read from the documents with all their matches. */
  readonly allMatches?: boolean;
  /** Keys the hash tables. */
  readonly secret: HashSecret;
  readonly distanceNames: readonly string[];
  /** The documents, in the order in which they enter the pipeline. */
  readonly docs: Int32Array;
  /** The number of further results, which the first SORTBY or LIMIT would have dropped. */
  readonly omitted: number;
  /** Further input for the first GROUPBY. */
  partialGroups(): Iterable<PartialGroup>;
  /** The approximate memory that a cursor holds by keeping this source. */
  readonly bytes: number;
  /** @throws CommandError for an invalid path. */
  loader(attribute: Attribute): Loader;
  /**
   * False if the document has been deleted since the query.
   * @param upcoming - This document, and those that the pipeline will ask for next.
   */
  exists(doc: number, upcoming: () => Iterable<number>): boolean;
  /** Breaks ties. @param isDescending - The direction of the last key of SORTBY. */
  compare(one: number, other: number, isDescending: boolean): number;
  /** Announces documents whose stored values will be loaded. */
  prefetch(docs: Iterable<number>): void;
}

/** Splits `kind:name`. */
function partsOf(attribute: Attribute): [kind: string, name: string] {
  const [kind] = attribute.split(":", 1);
  return [kind, attribute.slice(kind.length + 1)];
}

function cellOfLoaded({ value, text, isArray }: Loaded): Cell {
  const scalar = typeof value === "number" ? value : textOf(value);
  const isLarge = typeof value === "number" && Math.abs(value) >= 2 ** 53;
  const isLargeInteger = isLarge && /^-?\d+$/.test(textOf(text) as string);
  return isArray || isLargeInteger ? labeled(scalar, textOf(text)) : (scalar ?? nullCell);
}

/** True if a field shows all its JSON matches without LOAD, which only its document can provide. */
export function showsMatches(field: Field, allMatches: boolean): boolean {
  const { location } = field;
  return (
    allMatches && !Buffer.isBuffer(location) && !(hasFlag(field, "SORTABLE") && location.isSingle)
  );
}

/**
 * Loads an attribute that does not depend on the query.
 * @param allMatches - True in dialects 3 and 4.
 */
export function documentLoader(view: IndexView, attribute: Attribute, allMatches: boolean): Loader {
  const [kind, name] = partsOf(attribute);
  // Each column makes its own copy of a string in the index.
  const held = (value: Value): Value => {
    if (typeof value === "string") view.budget.hold(value.length);
    return value;
  };
  if (kind === "key") return (doc) => held(view.documents.keys.strings.text(doc));
  const field = view.schema.field(name);
  const isTyped = view.schema.features.has("search-typed-values");
  if (kind === "field" && !showsMatches(field as Field, allMatches && isTyped))
    return (doc) =>
      held(view.valueOf(field as Field, doc)) ?? view.emptyCellOf(field as Field, doc);
  if (kind === "all")
    return (doc) =>
      view.read(doc, (stored) => allAttributes(stored, view.budget, allMatches).flat().map(textOf));
  const location = view.schema.locationOf(name, view.budget);
  if (location === null) return () => null;
  return (doc) =>
    view.read(doc, (document) => {
      const loaded = loadValue(document, { location, field, allMatches }, view.budget);
      const cell = loaded && cellOfLoaded(loaded);
      return isTyped ? cell : shownValue(cell);
    });
}

/** The results of a query on this node's index. */
export class LocalRows implements RowSource {
  readonly schema: Schema;
  readonly secret: HashSecret;
  readonly distanceNames: readonly string[];
  readonly docs: Int32Array;
  readonly omitted = 0;
  private readonly results: QueryResults;
  readonly allMatches: boolean;
  /** Documents with a higher serial number were created after the query. */
  private readonly serial: number;

  /** @param docs - By default all results, in order of relevance unless there are very many. */
  constructor(results: QueryResults, allMatches: boolean, docs?: Int32Array) {
    const { view } = results;
    const { length } = results.docs;
    this.schema = view.schema;
    this.secret = view.index.secret;
    this.distanceNames = results.distanceNames;
    this.docs =
      docs ?? (length > orderedMax ? results.docs : Int32Array.from(results.first(length, null)));
    this.results = results;
    this.allMatches = allMatches;
    this.serial = view.documents.lastSerial;
  }

  get budget(): Budget {
    return this.results.view.budget;
  }

  get bytes(): number {
    return this.results.bytes + this.docs.byteLength;
  }

  partialGroups(): Iterable<PartialGroup> {
    return [];
  }

  loader(attribute: Attribute): Loader {
    const { results } = this;
    const [kind, name] = partsOf(attribute);
    if (kind === "score") return (doc) => results.scoreOf(doc);
    if (kind === "distance") return (doc) => results.distanceOf(name, doc);
    return documentLoader(results.view, attribute, this.allMatches);
  }

  exists(doc: number): boolean {
    return this.results.view.documents.existedAt(doc, this.serial);
  }

  compare(one: number, other: number, isDescending: boolean): number {
    return (isDescending ? -1 : 1) * this.results.view.documents.compare(one, other);
  }

  prefetch(docs: Iterable<number>): void {
    this.results.view.prefetch(docs);
  }
}
