/**
 * The built-in index of the labels of one database's time series. It is an ordinary search index
 * with one TAG field, so it shares the indexer's backlog and memory limit.
 *
 * Two things differ. It is not told about new samples, which would cost more than adding them. And
 * it ignores expiry, because a query reads each series that it finds anyway.
 * @module
 */
import { Head } from "../../state/commands/timeseries/head.ts";
import { termOf, textOf } from "../../state/commands/timeseries/labels.ts";
import { seriesType } from "../../state/commands/timeseries/type.ts";
import type { Budget } from "../../state/keyspace/budget.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import type { LabelObserver } from "../../state/keyspace/resident/ports.ts";
import { typeBlob } from "../../state/keyspace/resident/resident.ts";
import type { DocumentReader, StoredDocument } from "../../state/search/documents/document.ts";
import type { IndexDefinition } from "../../state/search/schema/definition.ts";
import { absent } from "../../state/search/structures/dictionary.ts";
import { LocalIndex } from "./local-index.ts";
import type { StoredDocuments } from "./stored-documents.ts";

const definition: IndexDefinition = {
  keyType: "HASH",
  prefixes: [""],
  fields: [{ identifier: "labels", name: "labels", type: "TAG", flags: ["CASESENSITIVE"] }],
  score: 1,
  hints: [],
};

const unused = { content: Buffer.alloc(0), modified: { index: 0, ordinal: 0 }, expiresAt: 0 };

export class LabelIndex extends LocalIndex implements DocumentReader {
  readonly keyspace: number;
  /** The monotonic time before which a query does not retry a build that has not fitted. */
  retriesAtMs = 0;
  private readonly databases: Databases;
  private readonly documents: StoredDocuments;

  constructor(keyspace: number, databases: Databases, documents: StoredDocuments, isNew: boolean) {
    // The names of clients' indexes have one character per byte, so none of them can be equal.
    super(`\u0100${keyspace}`, "", definition, isNew);
    this.keyspace = keyspace;
    this.databases = databases;
    this.documents = documents;
  }

  /** The number of its database, which SWAPDB can change. */
  get database(): number {
    return this.databases.numberOf(this.keyspace);
  }

  get budget(): Budget {
    return this.databases.budget;
  }

  /** True if the key is in the index, or in its backlog. */
  knows(buffer: Buffer, start = 0, end = buffer.length): boolean {
    return this.index !== null && this.index.documents.keys.find(buffer, start, end) !== absent;
  }

  read<Result>(key: Buffer, _type: unknown, use: (document: StoredDocument) => Result) {
    const { databases, keyspace } = this;
    return this.documents.withEntry(keyspace, key, typeBlob, (id) => {
      const { collections } = databases;
      const { kind, head } = collections.open(collections.blobs, keyspace, key, id, 0);
      const labels = kind === seriesType.kind ? Head.decode(head).labels : [];
      const tags = labels.map(([name, value]) => termOf(textOf(name), textOf(value)));
      return tags.length === 0 ? null : use({ ...unused, tags });
    });
  }

  prefetch(keys: Iterable<Buffer>): void {
    this.documents.prefetch(keys, this.database);
  }
}

/** The indexes of all databases that have had a series with labels. */
export class LabelIndexes implements LabelObserver {
  private byKeyspace = new Map<number, LabelIndex>();
  /** The version of the marks that the indexes were last adjusted to, or -1. */
  private seenVersion = -1;
  private readonly databases: Databases;
  private readonly documents: StoredDocuments;

  constructor(databases: Databases, documents: StoredDocuments) {
    this.databases = databases;
    this.documents = documents;
  }

  get isOutdated(): boolean {
    return this.seenVersion !== this.databases.marks.version;
  }

  of(database: number): LabelIndex | undefined {
    return this.byKeyspace.get(this.databases.ids[database]);
  }

  /**
   * Adjusts the set of indexes to the marks. Must be called inside a read. @returns all of them.
   */
  update(): LabelIndex[] {
    const { databases, documents, byKeyspace } = this;
    const { ids, marks, resident } = databases;
    const isNew = this.seenVersion >= 0;
    const indexes = [...ids]
      .filter((id) => databases.has("time-series") && marks.has("labels", id))
      .map((id) => byKeyspace.get(id) ?? new LabelIndex(id, databases, documents, isNew));
    this.byKeyspace = new Map(indexes.map((local) => [local.keyspace, local]));
    this.seenVersion = marks.version;
    resident.labelObserver = indexes.length > 0 ? this : null;
    return indexes;
  }

  relabeled(keyspace: number, key: Buffer): void {
    this.byKeyspace.get(keyspace)?.note(key, 0, key.length);
  }

  changed(keyspace: number, buffer: Buffer, start: number, end: number): void {
    const local = this.byKeyspace.get(keyspace);
    if (local?.knows(buffer, start, end)) local.note(buffer, start, end);
  }
}
