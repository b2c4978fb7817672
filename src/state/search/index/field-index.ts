/**
 * The data that an index holds for one field of its schema.
 * @module
 */
import { assert } from "../../../base/assert.ts";
import type { HashSecret } from "../../keyspace/pages/hash.ts";
import type { AnalyzedField } from "../documents/analysis.ts";
import { type Field, hasFlag } from "../schema/schema.ts";
import { BitSet } from "../structures/bit-set.ts";
import type { BlockAllocator } from "../structures/block-allocator.ts";
import { ByteStrings } from "../structures/byte-strings.ts";
import type { MemoryMeter } from "../structures/memory-meter.ts";
import type { VectorKernels } from "../vectors/kernels.ts";
import { VectorColumn } from "../vectors/vector-column.ts";
import { InvertedIndex, type TermKind } from "./inverted-index.ts";
import { NumberColumn } from "./number-column.ts";

/** Longer values are read from their documents when a query sorts or groups by them. */
const storedBytesMax = 256;

/** What the fields of an index have in common. */
interface SharedParts {
  readonly blocks: BlockAllocator;
  readonly termBlocks: BlockAllocator;
  readonly secret: HashSecret;
  readonly kernels: VectorKernels;
  /** The kind of a TEXT field without NOSTEM. */
  readonly stemmed: TermKind;
}

export class FieldIndex {
  /** The documents that have the field. */
  readonly present = new BitSet();
  /** Those of them that have a vector in it, instead of a JSON null. */
  readonly withVectors = new BitSet();
  /** Exactly one of these three exists, depending on the field's type. */
  readonly inverted: InvertedIndex | null = null;
  readonly numbers: NumberColumn | null = null;
  readonly vectors: VectorColumn | null = null;
  /** The first value of each document, for tags and for SORTABLE text. */
  private readonly stored: ByteStrings | null = null;
  private readonly meter: MemoryMeter;

  constructor(field: Field, { blocks, termBlocks, secret, kernels, stemmed }: SharedParts) {
    const { type, vector } = field;
    this.meter = blocks.meter;
    if (vector !== undefined) this.vectors = new VectorColumn(vector, blocks.meter, kernels);
    else if (type === "NUMERIC") this.numbers = new NumberColumn(blocks, 1);
    else if (type === "GEO") this.numbers = new NumberColumn(blocks, 2);
    else {
      const words = hasFlag(field, "NOSTEM") ? "words" : stemmed;
      this.inverted = new InvertedIndex(
        blocks,
        secret,
        type === "TAG" ? "tags" : words,
        termBlocks,
      );
      if (type === "TAG" || hasFlag(field, "SORTABLE")) this.stored = new ByteStrings(blocks);
    }
  }

  /** The first value of a document, or undefined if only the document itself has it. */
  storedText(doc: number): string | undefined {
    return this.stored?.has(doc) === true ? this.stored.text(doc) : undefined;
  }

  /** Adds everything except the terms, which `inverted` takes in steps. */
  add(doc: number, { original, numbers, vectors }: AnalyzedField): void {
    assert(!this.present.has(doc), "a field still has the old values of a document");
    this.present.reserve(doc + 1, this.meter);
    this.present.add(doc);
    if (numbers !== undefined) this.numbers?.add(doc, numbers);
    if (vectors !== undefined) {
      this.withVectors.reserve(doc + 1, this.meter);
      this.withVectors.add(doc);
      this.vectors?.add(doc, vectors);
    }
    if (original !== undefined && original.length <= storedBytesMax)
      this.stored?.setText(doc, original);
  }

  /** The opposite of `add`. */
  remove(doc: number): void {
    if (!this.present.has(doc)) return;
    this.present.delete(doc);
    this.numbers?.remove(doc);
    if (this.withVectors.has(doc)) {
      this.withVectors.delete(doc);
      this.vectors?.remove(doc);
    }
    this.stored?.delete(doc);
  }
}
