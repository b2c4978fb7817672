/**
 * The inverted index of one TEXT or TAG field: for each term, the postings of the documents that
 * contain it. Postings are not sorted, and each document remembers where its postings are (the
 * forward index). Removing a document therefore takes constant time per term, leaves no deleted
 * entries behind, and does not need the old version of the document.
 * @module
 */
import { assert } from "../../../base/assert.ts";
import type { HashSecret } from "../../keyspace/pages/hash.ts";
import type { BlockAllocator } from "../structures/block-allocator.ts";
import { absent, Dictionary } from "../structures/dictionary.ts";
import { IntLists } from "../structures/int-lists.ts";
import { stemOf } from "../text/tokenizer.ts";

/** In a sequence of term ids, this separates two values of a multi-valued field. */
export const valueBoundary = -1;

export class InvertedIndex {
  readonly terms: Dictionary;
  /** For each term: pairs of a document and the term's frequency in it. */
  readonly postings: IntLists;
  postingCount = 0;
  /** For each document: pairs of a term and a position in its postings, sorted by term. */
  private readonly forward: IntLists;
  /** For each document: its term ids in the order of the text, for phrases. Null for tags. */
  readonly sequences: IntLists | null;
  /** The stems of the terms that differ from their stem. Null if the field is not stemmed. */
  private readonly stems: Dictionary | null;
  private readonly termsByStem: IntLists;

  constructor(blocks: BlockAllocator, secret: HashSecret, kind: "tags" | "words" | "stemmed") {
    this.terms = new Dictionary(blocks, secret);
    this.postings = new IntLists(blocks);
    this.forward = new IntLists(blocks);
    this.sequences = kind === "tags" ? null : new IntLists(blocks);
    this.stems = kind === "stemmed" ? new Dictionary(blocks, secret) : null;
    this.termsByStem = new IntLists(blocks);
  }

  /** The number of documents that contain a term. */
  documentFrequency(term: number): number {
    return this.postings.length(term) >> 1;
  }

  /** The number of occurrences of a term in a document. */
  termFrequency(term: number, doc: number): number {
    const { forward, postings } = this;
    const at = this.findInForward(doc, term);
    if (at === absent) return 0;
    return postings.page(term)[postings.start(term) + forward.page(doc)[at + 1] + 1];
  }

  /** The ids of the terms that equal a word, or with `isStemmed` have the same stem. */
  termsFor(word: string, isStemmed: boolean): number[] {
    const stems = isStemmed ? this.stems : null;
    const base = stems === null ? word : stemOf(word);
    const term = this.terms.findText(base);
    const stem = stems?.findText(base) ?? absent;
    const inflected = stem === absent ? [] : [...this.termsByStem.view(stem)];
    return term === absent ? inflected : [term, ...inflected];
  }

  /**
   * Adds a document that is not in the index.
   * @param words - See `AnalyzedField.terms`.
   * @returns the frequency of its most frequent term.
   */
  add(doc: number, words: readonly (string | null)[]): number {
    assert(this.forward.length(doc) === 0, "a document still has its old postings");
    const ids = words.map((word) => (word === null ? valueBoundary : this.intern(word)));
    this.sequences?.set(doc, ids);
    const sorted = ids.length > 1 ? new Int32Array(ids).sort() : ids;
    const pairs: number[] = [];
    let frequencyMax = 0;
    for (let start = 0, end = 0; start < sorted.length; start = end) {
      const term = sorted[start];
      while (end < sorted.length && sorted[end] === term) end++;
      if (term === valueBoundary) continue;
      pairs.push(term, this.postings.length(term));
      this.postings.push(term, doc);
      this.postings.push(term, end - start);
      frequencyMax = Math.max(frequencyMax, end - start);
    }
    this.forward.set(doc, pairs);
    this.postingCount += pairs.length / 2;
    return frequencyMax;
  }

  /** @returns the number of postings that were removed. */
  remove(doc: number): number {
    const pairs = this.forward.view(doc);
    for (let at = 0; at < pairs.length; at += 2) this.removePosting(doc, pairs[at], pairs[at + 1]);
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
    if (last === 0) this.forget(term);
  }

  /** Binary search. @returns the position of the term's pair in the page, or `absent`. */
  private findInForward(doc: number, term: number): number {
    const { forward } = this;
    let high = forward.length(doc) >> 1;
    if (high === 0) return absent;
    const page = forward.page(doc);
    const start = forward.start(doc);
    for (let low = 0; low < high; ) {
      const middle = (low + high) >> 1;
      const found = page[start + 2 * middle];
      if (found === term) return start + 2 * middle;
      if (found < term) low = middle + 1;
      else high = middle;
    }
    return absent;
  }

  private intern(word: string): number {
    const { terms, stems } = this;
    const known = terms.ids.size;
    const term = terms.addText(word);
    if (stems === null || terms.ids.size === known) return term;
    const stem = stemOf(word);
    if (stem !== word) this.termsByStem.push(stems.addText(stem), term);
    return term;
  }

  /** Removes a term that no document contains any longer. */
  private forget(term: number): void {
    const { terms, stems, termsByStem } = this;
    const stem = stems?.findText(stemOf(terms.strings.text(term))) ?? absent;
    terms.delete(term);
    if (stem === absent) return;
    const others = termsByStem.view(stem).filter((other) => other !== term);
    termsByStem.set(stem, others);
    if (others.length === 0) stems?.delete(stem);
  }
}
