/**
 * The results of FT.SEARCH as its reply shows them.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import { price } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import {
  type Attribute,
  allAttributes,
  type StoredDocument,
  valueAt,
} from "../../search/documents/document.ts";
import { loadValue, returnedText } from "../../search/documents/loading.ts";
import { valueOfCell } from "../../search/expressions/cells.ts";
import { type Scalar, toText } from "../../search/expressions/values.ts";
import { Highlighter } from "../../search/query/highlighter.ts";
import type { QueryResults } from "../../search/query/results.ts";
import { searchLimits } from "../../search/schema/definition.ts";
import type { Field, Location } from "../../search/schema/schema.ts";
import { replyText } from "./define.ts";
import { replyWithResults, replyWithRow } from "./query-request.ts";
import type { SearchOptions } from "./search-syntax.ts";

/** One result. Whatever the options do not ask for is null or empty. */
export type Hit = readonly [
  key: Buffer,
  score: number,
  payload: Buffer | null,
  sortKey: Scalar,
  attributes: readonly Attribute[],
];

/** An attribute of each result. A distance has no location. */
interface Output {
  readonly name: string;
  readonly label: Buffer;
  readonly location: Location | null;
}

/** Loads the results of one query. */
export class HitLoader {
  private readonly results: QueryResults;
  private readonly options: SearchOptions;
  private readonly allMatches: boolean;
  private readonly outputs: readonly Output[];
  private readonly highlighter: Highlighter | null = null;
  /** With a highlighter, the TEXT field behind each name in the reply. */
  private readonly textFields = new Map<string, Field | undefined>();

  /** @param allMatches - True in dialects 3 and 4. */
  constructor(results: QueryResults, options: SearchOptions, allMatches: boolean) {
    const { schema, budget } = results.view;
    this.results = results;
    this.options = options;
    this.allMatches = allMatches;
    // As in Redis, the distances and the sort key precede a whole document.
    const leading = [...results.distanceNames, ...(options.order ? [options.order.name] : [])];
    const projections = options.returned ?? leading.map((name) => ({ name, alias: name }));
    const distinct = new Map(projections.map(({ name, alias }) => [alias, name]));
    this.outputs = [...distinct].map(([alias, name]) => {
      const location = results.hasDistance(name) ? null : schema.locationOf(name, budget);
      return { name, label: Buffer.from(alias, "latin1"), location };
    });
    if ((options.highlight ?? options.summary) === null || options.flags.has("NOCONTENT")) return;
    if (schema.definition.keyType === "JSON" && (allMatches || options.returned === null))
      throw new CommandError(
        "ERR HIGHLIGHT and SUMMARIZE cannot change JSON text; name the fields " +
          "with RETURN, and use DIALECT 2",
      );
    this.highlighter = new Highlighter(results.view, results.filter, options);
    const byName = new Map(schema.textFields.map((field) => [field.identifier, field]));
    this.textFields = new Map(byName);
    for (const field of schema.textFields) byName.set(field.name, field);
    for (const [alias, name] of distinct) this.textFields.set(alias, byName.get(name));
  }

  prefetch(docs: readonly number[]): void {
    if (!this.options.flags.has("NOCONTENT")) this.results.view.prefetch(docs);
  }

  /** The hit's Buffers are valid until the next document is read. */
  load(doc: number): Hit {
    const { results } = this;
    const { view } = results;
    const { flags, order } = this.options;
    const key = view.documents.keyOf(doc);
    view.budget.pay(price.kept * (1 + this.outputs.length) + key.length * price.copiedByte);
    const payload = flags.has("WITHPAYLOADS") ? this.payloadOf(doc) : null;
    const sortKey = flags.has("WITHSORTKEYS") ? order && results.sortKeyOf(order.name, doc) : null;
    const attributes = flags.has("NOCONTENT") ? [] : this.contentOf(doc);
    return [
      key,
      results.scoreOf(doc),
      payload,
      valueOfCell(sortKey) as Scalar,
      this.highlighted(attributes),
    ];
  }

  private highlighted(attributes: Attribute[]): Attribute[] {
    const { highlighter } = this;
    if (highlighter === null) return attributes;
    return attributes.map(([name, value]) => {
      const field = this.textFields.get(name.toString("latin1", 0, searchLimits.nameBytesMax + 1));
      return [
        name,
        field === undefined || value === null ? value : highlighter.format(field, value),
      ];
    });
  }

  private payloadOf(doc: number): Buffer | null {
    const { view } = this.results;
    const location = view.schema.payloadLocation;
    const payload = location && view.read(doc, (stored) => valueAt(stored, location, view.budget));
    return payload && Buffer.from(payload);
  }

  private contentOf(doc: number): Attribute[] {
    const { results } = this;
    const distances = this.outputs.map(({ name }) => results.distanceOf(name, doc));
    return results.view.read(doc, (stored) => this.attributesOf(stored, distances)) ?? [];
  }

  /** @param distances - For each of `outputs`, its value if it is a distance. */
  private attributesOf(document: StoredDocument, distances: readonly (number | null)[]) {
    const { outputs, allMatches } = this;
    const { budget, schema } = this.results.view;
    const showsNull = schema.features.has("search-typed-values");
    // Without RETURN, the fields of a hash appear as they are stored.
    const isConverted = this.options.returned !== null || schema.definition.keyType === "JSON";
    const attributes = outputs.flatMap(({ name, label, location }, n): Attribute[] => {
      if (distances[n] !== null) return [[label, Buffer.from(toText(distances[n]))]];
      const field = isConverted ? schema.field(name) : undefined;
      const loaded = location && loadValue(document, { location, field, allMatches }, budget);
      if (loaded === null || (loaded.text === null && !showsNull)) return [];
      return [[label, returnedText(loaded, budget)]];
    });
    if (this.options.returned !== null) return attributes;
    const all = allAttributes(document, budget, allMatches);
    const hidden = [
      ...attributes.map(([name]) => name),
      schema.payloadLocation,
      schema.scoreLocation,
      schema.languageLocation,
    ];
    budget.pay(all.length * hidden.length * price.comparison);
    const isShown = ([name]: Attribute): boolean =>
      !hidden.some((other) => Buffer.isBuffer(other) && other.equals(name));
    return [...attributes, ...all.filter(isShown)];
  }
}

/** A sort key starts with `#` if it is a number, and with `$` if it is text. */
function writeSortKey(reply: Reply, key: Scalar): void {
  if (key === null) reply.nil();
  else replyText(reply, `${typeof key === "number" ? "#" : "$"}${key}`);
}

function writeHit(reply: Reply, hit: Hit, { flags }: SearchOptions): void {
  const [key, score, payload, sortKey, attributes] = hit;
  const writePayload = (): void => (payload === null ? reply.nil() : reply.bulk(payload));
  const writeContent = (): void => {
    reply.map(attributes.length);
    for (const [name, value] of attributes) {
      reply.bulk(name);
      if (value === null) reply.nil();
      else reply.bulk(value);
    }
  };
  const parts: [string, () => void][] = [["id", () => reply.bulk(key)]];
  if (flags.has("WITHSCORES")) parts.push(["score", () => reply.double(score)]);
  if (flags.has("WITHPAYLOADS")) parts.push(["payload", writePayload]);
  if (flags.has("WITHSORTKEYS")) parts.push(["sortkey", () => writeSortKey(reply, sortKey)]);
  if (!flags.has("NOCONTENT")) parts.push(["extra_attributes", writeContent]);
  replyWithRow(reply, parts);
}

/** Writes the reply of FT.SEARCH. @param total - The number of all matches. */
export function replyWithHits<Row>(
  reply: Reply,
  options: SearchOptions,
  { total, page }: { readonly total: number; readonly page: readonly Row[] },
  load: (row: Row) => Hit,
  warnings: readonly string[] = [],
): void {
  const { flags } = options;
  const elements = 1 + flags.size + (flags.has("NOCONTENT") ? -1 : 1);
  const size = { total, rows: page.length, resp2Length: page.length * elements };
  replyWithResults(reply, size, warnings, () => {
    for (const row of page) writeHit(reply, load(row), options);
  });
}
