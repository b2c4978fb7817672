/**
 * FT.SEARCH index query [NOCONTENT] [WITHSCORES] [RETURN count name …] [SORTBY name [ASC | DESC]]
 *   [LIMIT offset count] [PARAMS count name value …] [DIALECT dialect] …
 *
 * Reply: the number of matches, and one page of them. A query sees every write that was
 * acknowledged before it, and fails instead of returning a partial result.
 * https://redis.io/docs/latest/commands/ft.search/
 * @module
 */
import type { Reply } from "../../../resp/reply.ts";
import { price } from "../../keyspace/budget.ts";
import type { Projection } from "../../search/aggregation/steps.ts";
import {
  type Attribute,
  allAttributes,
  type StoredDocument,
  valueAt,
} from "../../search/documents/document.ts";
import { toText } from "../../search/expressions/values.ts";
import { QueryResults, type SortOrder } from "../../search/query/results.ts";
import type { Location } from "../../search/schema/schema.ts";
import type { ArgumentReader } from "./arguments.ts";
import { defineSearchCommand, replyText } from "./define.ts";
import { QueryRequest, refusedOptions, replyWithResults, replyWithRow } from "./query-request.ts";

const flags = ["NOCONTENT", "WITHSCORES", "WITHPAYLOADS", "WITHSORTKEYS"] as const;

export class SearchOptions {
  readonly request: QueryRequest;
  readonly flags = new Set<(typeof flags)[number]>();
  /** Null returns whole documents. */
  returned: Projection[] | null = null;
  order: SortOrder | null = null;
  offset = 0;
  count = 10;

  constructor(reader: ArgumentReader) {
    this.request = new QueryRequest(reader);
    while (reader.hasMore) if (!this.request.parseOption(reader)) this.parseOption(reader);
    if (this.returned?.length === 0) this.flags.add("NOCONTENT");
  }

  private parseOption(reader: ArgumentReader): void {
    const flag = reader.takeOneOf(flags);
    if (flag !== undefined) this.flags.add(flag);
    else if (reader.take("RETURN")) this.returned = reader.projections("RETURN");
    else if (reader.take("FILTER")) this.request.parseFilter(reader, "FILTER", 2);
    else if (reader.take("GEOFILTER")) this.request.parseFilter(reader, "GEOFILTER", 4);
    else if (reader.take("LIMIT")) {
      this.offset = reader.integer("LIMIT");
      this.count = reader.integer("LIMIT");
    } else if (reader.take("SORTBY")) {
      const name = reader.name("SORTBY").replace(/^@/, "");
      this.order = { name, isDescending: reader.takeOneOf(["ASC", "DESC"]) === "DESC" };
    } else throw reader.unexpected(refusedOptions);
  }
}

/** An attribute of each result. A distance has no location. */
interface Output {
  readonly name: string;
  readonly label: Buffer;
  readonly location: Location | null;
}

/** Writes the results of one query. */
class ResultWriter {
  private readonly results: QueryResults;
  private readonly options: SearchOptions;
  private readonly allMatches: boolean;
  private readonly outputs: readonly Output[];

  /** @param allMatches - True in dialect 3. See `valueAt`. */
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
  }

  write(reply: Reply, docs: readonly number[]): void {
    const { results } = this;
    const { flags } = this.options;
    const hasContent = !flags.has("NOCONTENT");
    const elements = 1 + flags.size + (hasContent ? 1 : -1);
    const size = {
      total: results.docs.length,
      rows: docs.length,
      resp2Length: docs.length * elements,
    };
    if (hasContent) results.view.prefetch(docs);
    replyWithResults(reply, size, () => {
      for (const doc of docs) this.writeRow(reply, doc);
    });
  }

  private writeRow(reply: Reply, doc: number): void {
    const { view } = this.results;
    const { flags } = this.options;
    const key = view.documents.keyOf(doc);
    view.budget.pay(price.kept * (1 + this.outputs.length) + key.length * price.copiedByte);
    const parts: [string, () => void][] = [["id", () => reply.bulk(key)]];
    if (flags.has("WITHSCORES"))
      parts.push(["score", () => reply.double(this.results.scoreOf(doc))]);
    if (flags.has("WITHPAYLOADS")) parts.push(["payload", () => this.writePayload(reply, doc)]);
    if (flags.has("WITHSORTKEYS")) parts.push(["sortkey", () => this.writeSortKey(reply, doc)]);
    if (!flags.has("NOCONTENT"))
      parts.push(["extra_attributes", () => this.writeContent(reply, doc)]);
    replyWithRow(reply, parts);
  }

  private writePayload(reply: Reply, doc: number): void {
    const { view } = this.results;
    const location = view.schema.payloadLocation;
    const payload = location && view.read(doc, (stored) => valueAt(stored, location, view.budget));
    if (payload === null) reply.nil();
    else reply.bulk(payload);
  }

  /** A sort key starts with `#` if it is a number, and with `$` if it is text. */
  private writeSortKey(reply: Reply, doc: number): void {
    const { order } = this.options;
    const key = order && this.results.sortKeyOf(order.name, doc);
    if (key === null) reply.nil();
    else replyText(reply, `${typeof key === "number" ? "#" : "$"}${key}`);
  }

  private writeContent(reply: Reply, doc: number): void {
    const { results } = this;
    const distances = this.outputs.map(({ name }) => results.distanceOf(name, doc));
    const attributes =
      results.view.read(doc, (stored) => this.attributesOf(stored, distances)) ?? [];
    reply.map(attributes.length);
    for (const [name, value] of attributes) {
      reply.bulk(name);
      reply.bulk(value);
    }
  }

  /** @param distances - For each of `outputs`, its value if it is a distance. */
  private attributesOf(document: StoredDocument, distances: readonly (number | null)[]) {
    const { outputs, allMatches } = this;
    const { budget, schema } = this.results.view;
    const attributes = outputs.flatMap(({ label, location }, n): Attribute[] => {
      const distance = distances[n] === null ? null : Buffer.from(toText(distances[n]));
      const value = location === null ? distance : valueAt(document, location, budget, allMatches);
      return value === null ? [] : [[label, value]];
    });
    if (this.options.returned !== null) return attributes;
    const all = allAttributes(document, budget, allMatches);
    const hidden = [...attributes.map(([name]) => name), schema.payloadLocation];
    budget.pay(all.length * hidden.length * price.comparison);
    const isShown = ([name]: Attribute): boolean =>
      !hidden.some((other) => Buffer.isBuffer(other) && other.equals(name));
    return [...attributes, ...all.filter(isShown)];
  }
}

export const ftSearch = defineSearchCommand({
  name: "ft.search",
  arity: -3,
  summary: "Finds documents by their text, tags, numbers, locations or vectors",
  complexity: "O(documents)",
  arguments: "index query option?*",
  parse: (reader) => new SearchOptions(reader),
  run(call, options, reply) {
    const { request, order, offset, count } = options;
    const view = request.handleIn(call).open();
    const isScored = count > 0 && (order === null || options.flags.has("WITHSCORES"));
    const { results, page } = call.withinTimeout(request.timeoutMs, () => {
      const query = request.compile(call, view.schema);
      const found = new QueryResults(view, query, isScored ? request.scorer : null);
      return { results: found, page: found.first(count && offset + count, order).slice(offset) };
    });
    // Loading the documents of the page has a time limit of its own.
    call.withinTimeout(request.timeoutMs, () => {
      new ResultWriter(results, options, request.dialectIn(call) === 3).write(reply, page);
    });
  },
});
