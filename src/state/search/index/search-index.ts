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
import { type AnalyzedDocument, analyze, withOwnVectors } from "../documents/analysis.ts";
import type { DocumentReader } from "../documents/document.ts";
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

/** Continues the analysis for one slice. */
function splitWords(reading: Reading): Reading | "unfinished" {
  if (reading.analyzed === null) return reading;
  try {
    return reading.analyzed.splitter.advance(quickDocumentUnitsMax) ? reading : "unfinished";
  } catch (error) {
    if (!(error instanceof OverBudget)) throw error;
    return { ...reading, analyzed: null, failure: tooComplex };
  }
}

export class SearchIndex {
  readonly schema: Schema;
  readonly memory = new MemoryMeter();
  readonly documents: DocumentTable;
  readonly secret: HashSecret;
  /** The number of existing documents that cannot be indexed. */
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
  /** The oldest document of the backlog, while its words are being split in slices. */
  private unfinished: Reading | null = null;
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

  /** True between the slices of a document. Only a costly index begins such a document. */
  get isSplitting(): boolean {
    return this.unfinished !== null;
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
    const doc = documents.nextQueued;
    assert(doc !== undefined, "the backlog is empty");
    const isResumed = this.isSplitting;
    if (!isResumed) {
      budget.reset();
      budget.allow(this.isCostly ? documentUnitsMax : quickDocumentUnitsMax);
    }
    const usedBefore = budget.used;
    const read = this.unfinished ?? this.read(reader, documents.keyOf(doc));
    const reading = read && splitWords(read);
    const units = budget.used - usedBefore + (read?.analyzed?.splitter.sliceUnits ?? 0);
    if (!this.isCostly && (reading === "unfinished" || reading?.failure === tooComplex)) {
      this.isCostly = true;
      return Math.max(units, quickDocumentUnitsMax);
    }
    if (!isResumed) documents.markRead(doc);
    if (reading === "unfinished") {
      assert(read?.analyzed != null, "only an analyzed document has words");
      this.unfinished ??= { ...read, analyzed: withOwnVectors(read.analyzed) };
      return units;
    }
    this.unfinished = null;
    this.isCostly = units >= quickDocumentUnitsMax;
    if (budget.used >= documentUnitsMax) this.exhaustions++;
    documents.dequeue();
    return units + this.replace(doc, reading);
  }

  /** @returns the units of work that the analysis has not paid for. */
  private replace(doc: number, reading: Reading | null): number {
    const { documents } = this;
    const removed = this.remove(doc);
    if (reading?.analyzed) this.add(doc, reading.analyzed, reading.modified);
    else if (reading?.failure) this.noteFailure(doc, reading.failure);
    if (reading === corrupted) this.unreadable.add(doc);
    // A hash that is not searchable may become so when one of its fields expires.
    const isKept =
      reading !== null && Boolean(reading.analyzed ?? reading.failure ?? reading.expiresAt);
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
          const analyzed = analyze(schema, key, document, budget);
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

  private add(doc: number, { fields, score }: AnalyzedDocument, modified: Modified): void {
    let length = 0;
    let frequencyMax = 0;
    for (const field of this.schema.fields) {
      const { position } = field;
      const weight = occurrenceWeight(field);
      const values = fields[position];
      if (values === null) continue;
      frequencyMax = Math.max(frequencyMax, weight * this.fields[position].add(doc, values));
      for (const term of values.terms ?? []) if (term !== null) length += weight;
    }
    frequencyMax = Math.max(frequencyMax, this.frequencyAcrossFields(doc, fields));
    this.documents.show(doc, modified, { score, length, frequencyMax });
  }

  /** The highest total frequency of a word that occurs outside of the document's longest field. */
  private frequencyAcrossFields(doc: number, values: AnalyzedDocument["fields"]): number {
    const { textFields } = this.schema;
    if (textFields.length < 2) return 0;
    const wordsOf = ({ position }: Field) => values[position]?.terms ?? [];
    const longest = textFields.reduce((one, other) =>
      wordsOf(other).length > wordsOf(one).length ? other : one,
    );
    const frequencies = new Map<string, number>();
    for (const field of textFields)
      for (const word of field === longest ? [] : wordsOf(field))
        if (word !== null)
          frequencies.set(word, (frequencies.get(word) ?? 0) + occurrenceWeight(field));
    const inverted = this.of(longest).inverted as InvertedIndex;
    let highest = 0;
    for (const [word, frequency] of frequencies) {
      const term = inverted.terms.findText(word);
      const count = term === absent ? 0 : inverted.termFrequency(term, doc);
      highest = Math.max(highest, frequency + count * occurrenceWeight(longest));
    }
    return highest;
  }

  /** @returns the number of postings that were removed. */
  private remove(doc: number): number {
    if (this.failed.has(doc)) {
      this.failed.delete(doc);
      this.unreadable.delete(doc);
      this.failureCount--;
      if (this.lastFailure?.doc === doc) this.lastFailure = null;
    }
    if (!this.documents.searchable.has(doc)) return 0;
    this.documents.hide(doc);
    return this.fields.reduce((sum, field) => sum + field.remove(doc), 0);
  }

  private noteFailure(doc: number, reason: string): void {
    this.failed.reserve(doc + 1, this.memory);
    this.failed.add(doc);
    this.failureCount++;
    this.lastFailure = { doc, reason };
  }
}
