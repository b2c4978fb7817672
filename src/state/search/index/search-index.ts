/**
 * One search index in memory. It is derived from the documents, and is never stored or replicated.
 * A changed key is only added to the backlog. `indexNext` later reads its current value, so the
 * index does not need to know what kind of change occurred. Queries may run only while the backlog
 * is empty.
 * @module
 */

import { assert } from "../../../base/assert.ts";
import { isStrongroomError } from "../../../base/errors.ts";
import type { Modified } from "../../keyspace/api.ts";
import { Budget, OverBudget } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { MemoryLimits } from "../../keyspace/memory-limits.ts";
import type { HashSecret } from "../../keyspace/pages/hash.ts";
import { type AnalyzedDocument, analyze, copyVectors } from "../documents/analysis.ts";
import type { DocumentReader } from "../documents/document.ts";
import { indexedBytesMin } from "../documents/field-values.ts";
import { bytesOfDefinition } from "../schema/compiled-memory.ts";
import { type Field, occurrenceWeight, type Schema } from "../schema/schema.ts";
import { BitSet } from "../structures/bit-set.ts";
import { BlockAllocator } from "../structures/block-allocator.ts";
import { absent } from "../structures/dictionary.ts";
import { MemoryMeter } from "../structures/memory-meter.ts";
import type { VectorKernels } from "../vectors/kernels.ts";
import { DocumentTable } from "./document-table.ts";
import { FieldIndex } from "./field-index.ts";
import type { InvertedIndex } from "./inverted-index.ts";

/** Keys with longer names are not indexed. */
export const keyBytesMax = 64 * 1024;

/** A document whose analysis takes more work (about 0.2 s) counts as an indexing failure. */
const documentUnitsMax = 40_000_000;
/** The allowance (about 5 ms) of a first attempt, after which other indexes have their turn. */
export const quickDocumentUnitsMax = 1_000_000;
const tooComplex = "The document is too complex";
const tooLong = "The document is too long, so only the beginning of a field is indexed";
/** A document with more text for the slices needs much heap, so only a costly index begins it. */
const quickBytesMax = 16 * 1024;
/** The words of a frequency count that one step takes, and their cost. */
const countedWordsMax = 8192;
const countedWordUnits = 30;
/** The cost of reading a document, of each of its fields, and of removing one posting. */
const documentUnits = 1000;
const fieldUnits = 60;
const postingUnits = 60;
/** The smallest limits of a request, so that the same documents fail on every node. */
const documentMemory = new MemoryLimits(0);

/** The result of reading a key. At most one of `analyzed` and `failure` is not null. */
interface Reading {
  readonly analyzed: AnalyzedDocument | null;
  readonly failure: string | null;
  readonly modified: Modified;
  readonly expiresAt: number;
}

const corrupted: Reading = {
  analyzed: null,
  failure: "A record of the document is corrupted",
  modified: { index: 0, ordinal: 0 },
  expiresAt: 0,
};

/** The units of work of each step, and at the end those that no step has reported. */
type Steps = Generator<number, number>;

export class SearchIndex {
  readonly schema: Schema;
  readonly memory = new MemoryMeter();
  readonly documents: DocumentTable;
  readonly secret: HashSecret;
  /** The number of existing documents that cannot be indexed, or only in part. */
  failureCount = 0;
  /** The most recent failure. It is forgotten with its document, because it names a key. */
  lastFailure: { readonly doc: number; readonly reason: string } | null = null;
  readonly failed = new BitSet();
  /** The failed documents with a corrupted record, in the order of their last attempts. */
  readonly unreadable = new Set<number>();
  /** How often a document has used up its whole allowance. */
  exhaustions = 0;
  /** True if the last document was not quick, so that the next one gets the whole allowance. */
  isCostly = false;
  /** The documents that queries may miss although they are valid, because of their size. */
  readonly incomplete = new Set<number>();
  /** The room for the text of one document. */
  textBytesMax = indexedBytesMin;
  /** The remaining work for the oldest document of the backlog. */
  private unfinished: Steps | null = null;
  private readonly fields: readonly FieldIndex[];
  private readonly budget = new Budget();

  /** @param secret - Keys the hash tables. */
  constructor(schema: Schema, secret: HashSecret, kernels: VectorKernels) {
    const blocks = new BlockAllocator(this.memory);
    this.schema = schema;
    this.secret = secret;
    this.documents = new DocumentTable(blocks, secret);
    const termBlocks = new BlockAllocator(this.memory);
    const stemmed = schema.languageLocation === null ? "stemmed" : "multilingual";
    this.fields = schema.fields.map(
      (field) => new FieldIndex(field, { blocks, termBlocks, secret, kernels, stemmed }),
    );
    this.memory.bytes += bytesOfDefinition(schema.definition);
    this.budget.memory = documentMemory;
  }

  /** True between the slices of a document. */
  get isSplitting(): boolean {
    return this.unfinished !== null;
  }

  /** With more room than before, the documents that did not fit are read again. */
  setTextBytesMax(bytes: number): void {
    if (bytes > this.textBytesMax) for (const doc of this.incomplete) this.documents.enqueue(doc);
    this.textBytesMax = bytes;
  }

  of(field: Field): FieldIndex {
    return this.fields[field.position];
  }

  /**
   * Brings the oldest document of the backlog up to date. The backlog must not be empty. A costly
   * document may need several calls.
   * @returns the units of work.
   * @throws StrongroomError if the document cannot be read now. The index is then unchanged.
   */
  indexNext(reader: DocumentReader): number {
    const { documents, budget } = this;
    if (this.unfinished !== null) return this.proceed(this.unfinished, 0);
    const doc = documents.nextQueued;
    assert(doc !== undefined, "the backlog is empty");
    budget.reset();
    budget.allow(this.isCostly ? documentUnitsMax : quickDocumentUnitsMax);
    const reading = this.read(reader, documents.keyOf(doc));
    const isLong = (reading?.analyzed?.splitter.deferredBytes ?? 0) > quickBytesMax;
    if (!this.isCostly && (isLong || reading?.failure === tooComplex)) {
      this.isCostly = true;
      return Math.max(budget.used, quickDocumentUnitsMax);
    }
    documents.markRead(doc);
    if (budget.used >= documentUnitsMax) this.exhaustions++;
    const units = this.proceed(this.replace(doc, reading), budget.used);
    if (this.isSplitting && reading?.analyzed) copyVectors(reading.analyzed);
    return units;
  }

  /** Works for one slice. @param spent - The units of reading the document. @returns all units. */
  private proceed(steps: Steps, spent: number): number {
    const isResumed = this.isSplitting;
    for (let units = 0; ;) {
      const { done, value } = steps.next();
      units += value;
      if (!done && units < quickDocumentUnitsMax) continue;
      this.unfinished = done ? null : steps;
      this.isCostly = isResumed || spent + units >= quickDocumentUnitsMax;
      if (done) this.documents.dequeue();
      return spent + units;
    }
  }

  private *replace(doc: number, reading: Reading | null): Steps {
    const { documents } = this;
    const analyzed = reading?.analyzed;
    if (analyzed?.splitter.isUnfinished) yield* analyzed.splitter.rest();
    this.forgetFailure(doc);
    const removed = documents.searchable.has(doc) ? yield* this.remove(doc) : 0;
    if (analyzed) yield* this.add(doc, analyzed, reading.modified);
    const failure = analyzed?.rooms.some((room) => room.isExceeded) ? tooLong : reading?.failure;
    if (failure) this.noteFailure(doc, failure);
    if (reading === corrupted) this.unreadable.add(doc);
    // A hash that is not searchable may become so when one of its fields expires.
    const isKept = Boolean(analyzed ?? failure ?? reading?.expiresAt) || documents.isQueued(doc);
    documents.deadlines.set(doc, reading?.expiresAt ?? 0);
    if (!isKept) documents.keys.delete(doc);
    return documentUnits + this.fields.length * fieldUnits + removed * postingUnits;
  }

  private read(reader: DocumentReader, key: Buffer): Reading | null {
    const { schema, budget } = this;
    try {
      return reader.read(key, schema.definition.keyType, (document) => {
        const { modified, expiresAt } = document;
        try {
          const analyzed = analyze(schema, key, document, budget, this.textBytesMax);
          return { analyzed, failure: null, modified, expiresAt };
        } catch (error) {
          if (!(error instanceof CommandError)) throw error;
          const failure = error instanceof OverBudget ? tooComplex : error.message;
          return { analyzed: null, failure, modified, expiresAt };
        }
      });
    } catch (error) {
      // The store has raised an alarm. One such record must not make the index unusable.
      if (isStrongroomError(error, "STORE_RECORD_DAMAGED")) return corrupted;
      throw error;
    }
  }

  private *add(doc: number, { fields, score }: AnalyzedDocument, modified: Modified) {
    let length = 0;
    let frequencyMax = 0;
    for (const field of this.schema.fields) {
      const { position } = field;
      const weight = occurrenceWeight(field);
      const values = fields[position];
      if (values === null) continue;
      this.fields[position].add(doc, values);
      const { inverted } = this.fields[position];
      if (inverted === null) continue;
      const { terms = [], compounds, language } = values;
      const frequency = yield* inverted.add(doc, terms, compounds, language);
      frequencyMax = Math.max(frequencyMax, weight * frequency);
      for (const term of terms) if (term !== null) length += weight;
    }
    if (this.schema.textFields.length > 1)
      frequencyMax = Math.max(frequencyMax, yield* this.frequencyAcrossFields(doc, fields));
    this.documents.show(doc, modified, { score, length, frequencyMax });
  }

  /** The highest total frequency of a word that occurs outside of the document's longest field. */
  private *frequencyAcrossFields(doc: number, values: AnalyzedDocument["fields"]): Steps {
    const { textFields } = this.schema;
    const wordsOf = ({ position }: Field) => values[position]?.terms ?? [];
    const longest = textFields.reduce((one, other) =>
      wordsOf(other).length > wordsOf(one).length ? other : one,
    );
    const frequencies = new Map<string, number>();
    let counted = 0;
    for (const field of textFields)
      for (const word of field === longest ? [] : wordsOf(field)) {
        if (word !== null)
          frequencies.set(word, (frequencies.get(word) ?? 0) + occurrenceWeight(field));
        if (++counted % countedWordsMax === 0) yield countedWordsMax * countedWordUnits;
      }
    const inverted = this.of(longest).inverted as InvertedIndex;
    let highest = 0;
    for (const [word, frequency] of frequencies) {
      const term = inverted.terms.findText(word);
      const count = term === absent ? 0 : inverted.termFrequency(term, doc);
      highest = Math.max(highest, frequency + count * occurrenceWeight(longest));
      if (++counted % countedWordsMax === 0) yield countedWordsMax * countedWordUnits;
    }
    return highest;
  }

  /** @param doc - A searchable document. @returns the number of postings that were removed. */
  private *remove(doc: number): Steps {
    let removed = 0;
    this.documents.hide(doc);
    for (const field of this.fields) {
      if (field.inverted !== null && field.present.has(doc))
        removed += yield* field.inverted.remove(doc);
      field.remove(doc);
    }
    return removed;
  }

  private forgetFailure(doc: number): void {
    if (!this.failed.has(doc)) return;
    this.failed.delete(doc);
    this.unreadable.delete(doc);
    this.incomplete.delete(doc);
    this.failureCount--;
    if (this.lastFailure?.doc === doc) this.lastFailure = null;
  }

  private noteFailure(doc: number, reason: string): void {
    this.failed.reserve(doc + 1, this.memory);
    this.failed.add(doc);
    this.failureCount++;
    this.lastFailure = { doc, reason };
    if (reason === tooLong || reason === tooComplex) this.incomplete.add(doc);
  }
}
