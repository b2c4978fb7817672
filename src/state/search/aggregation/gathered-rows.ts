/**
 * The input of an aggregation over several groups, made of the parts that group-share.ts writes.
 * The documents stay encoded, and are numbered in the order of the parts.
 *
 * A cursor holds only the keys and the attributes that it has sorted by. It fetches the others by
 * key for each page, so it keeps no state in other groups, and survives their failovers and slot
 * migrations.
 * @module
 */
import { type Budget, sortingUnits } from "../../keyspace/budget.ts";
import type { HashSecret } from "../../keyspace/pages/hash.ts";
import type { Value } from "../expressions/values.ts";
import { PartReader } from "../query/parts.ts";
import type { Schema } from "../schema/schema.ts";
import type { DocumentsRequest, ShareHeader } from "./group-share.ts";
import {
  type Attribute,
  type Loader,
  orderedMax,
  type PartialGroup,
  type RowSource,
} from "./row-source.ts";

interface GatheredOptions {
  readonly schema: Schema;
  readonly secret: HashSecret;
  readonly allMatches: boolean;
  /** Provides the budget of the current read. */
  readonly keyspace: { readonly budget: Budget };
}

/** Gets the attributes that a page of a cursor needs. */
interface PageFetches {
  /** The completed requests, each with the parts of all groups. */
  readonly done: readonly { readonly keys: readonly string[]; readonly parts: readonly Buffer[] }[];
  /** The number of rows that the page should have. */
  readonly count: number;
  /** Ends this attempt. The read is repeated once the request is among `done`. */
  ask(request: DocumentsRequest): never;
}

/** Maximum number of keys in one fetch. */
const fetchedMax = 20_000;

export class GatheredRows implements RowSource {
  readonly schema: Schema;
  readonly secret: HashSecret;
  readonly distanceNames: readonly string[];
  readonly docs: Int32Array;
  readonly omitted: number;
  private readonly options: GatheredOptions;
  /** The values of all parts, without their headers. */
  private readonly data: Buffer;
  /** The offset of each document in `data`. */
  private readonly offsets: number[] = [];
  private readonly hasGroups: boolean;
  /** The attributes in `data`, and those that must be fetched. */
  private readonly sent: readonly Attribute[];
  private readonly deferred: Attribute[] = [];
  private decoded: { readonly doc: number; readonly values: readonly Value[] } | null = null;
  /** Null except while a page of a cursor is read. A missing document has null as its values. */
  private page: { fetches: PageFetches; values: Map<string, readonly Value[] | null> } | null =
    null;

  constructor(parts: readonly Buffer[], options: GatheredOptions) {
    this.options = options;
    this.schema = options.schema;
    this.secret = options.secret;
    const readers = parts.map((part) => new PartReader(part, this.budget));
    const headers = readers.map((reader) => reader.read<ShareHeader>());
    const [kind, attributes, distanceNames, , knn] = headers[0];
    this.hasGroups = kind === "groups";
    this.sent = attributes;
    this.distanceNames = distanceNames;
    this.omitted = headers.reduce((sum, [, , , omitted]) => sum + omitted, 0);
    this.data = Buffer.concat(parts.map((part, n) => part.subarray(readers[n].at)));
    const reader = new PartReader(this.data, this.budget);
    for (; !this.hasGroups && reader.hasMore; reader.skip()) this.offsets.push(reader.at);
    this.docs = this.inOrder(knn);
  }

  /** Selects the nearest neighbours, and orders the documents as `byRelevance` does. */
  private inOrder(knn: ShareHeader[4]): Int32Array {
    let docs = Int32Array.from(this.offsets.keys());
    const sortBy = (attribute: Attribute, sign: number): void => {
      const load = this.loader(attribute);
      const keys = Float64Array.from(this.offsets.keys(), (doc) => sign * (load(doc) as number));
      this.budget.pay(sortingUnits(docs.length, 0));
      docs = Int32Array.from([...docs].sort((one, other) => keys[one] - keys[other] || 0));
    };
    if (knn !== null) {
      sortBy(knn[1], 1);
      docs = docs.slice(0, knn[0]);
    }
    // Like the groups' own choice, this must not depend on how many rows a LIMIT has let through.
    const isOrdered = docs.length + this.omitted <= orderedMax;
    if (isOrdered && this.sent.includes("score")) sortBy("score", -1);
    return docs;
  }

  get budget(): Budget {
    return this.options.keyspace.budget;
  }

  get bytes(): number {
    return this.data.length + 8 * this.offsets.length + this.docs.byteLength;
  }

  *partialGroups(): Generator<PartialGroup> {
    const reader = new PartReader(this.data, this.budget);
    while (this.hasGroups && reader.hasMore) yield reader.read<PartialGroup>();
  }

  private valuesOf(doc: number): readonly Value[] {
    if (this.decoded?.doc !== doc) {
      const reader = new PartReader(this.data.subarray(this.offsets[doc]), this.budget);
      this.decoded = { doc, values: reader.read<Value[]>() };
    }
    return this.decoded.values;
  }

  /** For a cursor, the key is the first attribute. */
  private keyOf(doc: number): string {
    return this.valuesOf(doc)[0] as string;
  }

  loader(attribute: Attribute): Loader {
    const { sent, deferred } = this;
    const at = sent.indexOf(attribute);
    if (at >= 0) return (doc) => this.valuesOf(doc)[at];
    if (!deferred.includes(attribute)) deferred.push(attribute);
    const position = deferred.indexOf(attribute);
    return (doc) => this.page?.values.get(this.keyOf(doc))?.[position] ?? null;
  }

  /** Runs `read` for one page of a cursor. */
  whileFetching<Result>(fetches: PageFetches, read: () => Result): Result {
    const values = new Map<string, readonly Value[] | null>();
    for (const { keys, parts } of fetches.done) {
      for (const key of keys) values.set(key, null);
      for (const part of parts)
        for (const reader = new PartReader(part, this.budget); reader.hasMore;) {
          const [key, ...attributes] = reader.read<Value[]>();
          values.set(key as string, attributes);
        }
    }
    this.page = { fetches, values };
    try {
      return read();
    } finally {
      this.page = null;
    }
  }

  exists(doc: number, upcoming: () => Iterable<number>): boolean {
    if (this.page === null) return true;
    const { fetches, values } = this.page;
    const found = values.get(this.keyOf(doc));
    if (found !== undefined) return found !== null;
    // Filters may drop most rows, so each request is as large as all earlier ones together.
    const count = Math.min(Math.max(fetches.count, values.size), fetchedMax);
    const docs = Iterator.from(upcoming()).take(count);
    const keys = docs.map((each) => this.keyOf(each)).toArray();
    return fetches.ask([keys, this.deferred, this.options.allMatches ? 1 : 0]);
  }

  compare(one: number, other: number): number {
    return one - other;
  }

  prefetch(): void {}
}
