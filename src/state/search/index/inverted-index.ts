/**
 * The inverted index of one TEXT or TAG field: for each term, the postings of the documents that
 * contain it. Postings are not sorted, and each document remembers where its postings are (the
 * forward index). Removing a document therefore takes constant time per term, leaves no deleted
 * entries behind, and does not need the old version of the document.
 * @module
 */
import { assert } from "../../../base/assert.ts";
import type { HashSecret } from "../../keyspace/pages/hash.ts";
import { distinctTermUnits } from "../documents/words.ts";
import type { BlockAllocator } from "../structures/block-allocator.ts";
import { absent, Dictionary } from "../structures/dictionary.ts";
import { IntLists } from "../structures/int-lists.ts";
import { defaultLanguage, type Language, stemOf } from "../text/languages.ts";
import { StemIndex } from "./stem-index.ts";

/** In a sequence of term ids, this separates two values of a multi-valued field. */
export const valueBoundary = absent;

/** In a multilingual field, the language of the stems differs between documents. */
export type TermKind = "tags" | "words" | "stemmed" | "multilingual";

/** Up to this length, an insertion sort is faster than allocating a typed array. */
const shortLengthMax = 64;

/** A long document is added and removed in steps of this many words or terms. */
const stepLength = 2048;
/** The cost of looking up one word. */
const wordUnits = 40;

/** May reorder its argument. */
function inOrder(ids: number[]): ArrayLike<number> {
  if (ids.length > shortLengthMax) return new Int32Array(ids).sort();
  for (let end = 1; end < ids.length; end++) {
    const id = ids[end];
    let at = end;
    for (; at > 0 && ids[at - 1] > id; at--) ids[at] = ids[at - 1];
    ids[at] = id;
  }
  return ids;
}

export class InvertedIndex {
  readonly terms: Dictionary;
  /** For each term: pairs of a document and the term's frequency in it. */
  readonly postings: IntLists;
  postingCount = 0;
  /** For each document: pairs of a term and a position in its postings, sorted by term. */
  private readonly forward: IntLists;
  /** For each document: its term ids in the order of the text, for phrases. Null for tags. */
  readonly sequences: IntLists | null;
  /** Null if the field is not stemmed. */
  private readonly stems: StemIndex | null;
  /** If false, `stems` is told only about the first and the last document of each term. */
  private readonly isMultilingual: boolean;

  /** @param termBlocks - Holds the data of terms, which is accessed at random, in few pages. */
  constructor(blocks: BlockAllocator, secret: HashSecret, kind: TermKind, termBlocks = blocks) {
    this.terms = new Dictionary(termBlocks, secret);
    this.postings = new IntLists(termBlocks);
    this.forward = new IntLists(blocks);
    this.sequences = kind === "tags" ? null : new IntLists(blocks);
    this.isMultilingual = kind === "multilingual";
    this.stems =
      kind === "stemmed" || this.isMultilingual ? new StemIndex(this.terms, blocks, secret) : null;
  }

  /** The number of documents that contain a term. */
  documentFrequency(term: number): number {
    return this.postings.length(term) >> 1;
  }

  hasTerms(doc: number): boolean {
    return this.forward.length(doc) > 0;
  }

  /** The number of occurrences of a term in a document. */
  termFrequency(term: number, doc: number): number {
    const { forward, postings } = this;
    const at = this.findInForward(doc, term);
    if (at === absent) return 0;
    return postings.page(term)[postings.start(term) + forward.page(doc)[at + 1] + 1];
  }

  /** The ids of the terms that have a stem, and differ from it. */
  inflectionsOf(stem: string): number[] {
    return [...(this.stems?.inflectionsOf(stem) ?? [])];
  }

  /** The ids of the terms that equal a word, or that have its stem in a language. */
  termsFor(word: string, language: Language | null): number[] {
    const { terms, stems } = this;
    const found = new Set([terms.findText(word)]);
    if (stems !== null && language !== null) {
      const stem = stemOf(word, language);
      found.add(terms.findText(stem));
      for (const term of stems.inflectionsOf(stem)) found.add(term);
    }
    found.delete(absent);
    return [...found];
  }

  /**
   * Adds a document that is not in the index. Only a long one takes several steps, whose units of
   * work are yielded. Nothing else may use the index until the last step.
   * @param words - See `AnalyzedField`, which also describes the other parameters.
   * @returns the frequency of its most frequent term.
   */
  *add(
    doc: number,
    words: readonly (string | null)[],
    compounds: readonly string[] = [],
    language = defaultLanguage,
  ): Generator<number, number> {
    assert(this.forward.length(doc) === 0, "a document still has its old postings");
    const ids = words.length > stepLength ? yield* this.idsOf(words) : this.terms.addTexts(words);
    this.sequences?.set(doc, ids);
    if (compounds.length > 0) for (const id of yield* this.idsOf(compounds)) ids.push(id);
    this.stems?.setLanguage(doc, language);
    if (ids.length <= stepLength) this.postings.prefetch(ids);
    const sorted = inOrder(ids);
    const pairs: number[] = [];
    let frequencyMax = 0;
    for (let start = 0, end = 0; start < sorted.length; start = end) {
      const term = sorted[start];
      while (end < sorted.length && sorted[end] === term) end++;
      if (term === valueBoundary) continue;
      const position = this.postings.pushPair(term, doc, end - start);
      pairs.push(term, position);
      if (position === 0 || this.isMultilingual) this.stems?.add(doc, term);
      frequencyMax = Math.max(frequencyMax, end - start);
      if (pairs.length % (2 * stepLength) === 0) yield stepLength * distinctTermUnits;
    }
    this.forward.set(doc, pairs);
    this.postingCount += pairs.length / 2;
    return frequencyMax;
  }

  private *idsOf(words: readonly (string | null)[]): Generator<number, number[]> {
    const ids: number[] = [];
    for (let at = 0; at < words.length; at += stepLength) {
      if (at > 0) yield stepLength * wordUnits;
      ids.push(...this.terms.addTexts(words.slice(at, at + stepLength)));
    }
    return ids;
  }

  /** Works in steps, like `add`. @returns the number of postings that were removed. */
  *remove(doc: number): Generator<number, number> {
    const pairs = this.forward.view(doc);
    for (let at = 0; at < pairs.length; at += 2) {
      this.removePosting(doc, pairs[at], pairs[at + 1]);
      if ((at + 2) % (2 * stepLength) === 0) yield stepLength * distinctTermUnits;
    }
    this.forward.resize(doc, 0);
    this.sequences?.resize(doc, 0);
    this.postingCount -= pairs.length / 2;
    return pairs.length / 2;
  }

  /** Moves the term's last posting into the gap. */
  private removePosting(doc: number, term: number, position: number): void {
    const { postings, forward } = this;
    const page = postings.page(term);
    const start = postings.start(term);
    const last = postings.length(term) - 2;
    assert(position <= last && page[start + position] === doc, "a posting is not its document's");
    if (position !== last) {
      const moved = page[start + last];
      page[start + position] = moved;
      page[start + position + 1] = page[start + last + 1];
      const at = this.findInForward(moved, term);
      assert(at !== absent, "a posting is missing from the forward index");
      forward.page(moved)[at + 1] = position;
    }
    postings.resize(term, last);
    if (last === 0 || this.isMultilingual) this.stems?.remove(doc, term);
    if (last === 0) this.terms.delete(term);
  }

  /** Binary search. @returns the position of the term's pair in the page, or `absent`. */
  private findInForward(doc: number, term: number): number {
    const { forward } = this;
    let high = forward.length(doc) >> 1;
    if (high === 0) return absent;
    const page = forward.page(doc);
    const start = forward.start(doc);
    for (let low = 0; low < high;) {
      const middle = (low + high) >> 1;
      const found = page[start + 2 * middle];
      if (found === term) return start + 2 * middle;
      if (found < term) low = middle + 1;
      else high = middle;
    }
    return absent;
  }
}
