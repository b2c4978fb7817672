/**
 * Finds the terms of one field by their stem. With LANGUAGE_FIELD, a term has a stem in the
 * language of each document that contains it. Hazard: a stem must disappear with the last such
 * document, or results would depend on the history of the node.
 * @module
 */
import { assert } from "../../../base/assert.ts";
import type { HashSecret } from "../../keyspace/pages/hash.ts";
import type { BlockAllocator } from "../structures/block-allocator.ts";
import { absent, Dictionary } from "../structures/dictionary.ts";
import { IntLists } from "../structures/int-lists.ts";
import type { MemoryMeter } from "../structures/memory-meter.ts";
import { type Language, languages, stemOf } from "../text/languages.ts";

export class StemIndex {
  private readonly terms: Dictionary;
  /** Only the stems that differ from their term. */
  private readonly stems: Dictionary;
  /** A term is listed once for each language in which it has the stem. */
  private readonly termsByStem: IntLists;
  /** For each term: triples of a language, its number of documents, and the stem or `absent`. */
  private readonly uses: IntLists;
  /** The language of each document, as a position in `languages`. */
  private languages = new Uint8Array(0);
  private readonly meter: MemoryMeter;

  constructor(terms: Dictionary, blocks: BlockAllocator, secret: HashSecret) {
    this.terms = terms;
    this.stems = new Dictionary(blocks, secret);
    this.termsByStem = new IntLists(blocks);
    this.uses = new IntLists(blocks);
    this.meter = blocks.meter;
  }

  /** The terms that have this stem and differ from it. A term may be repeated. */
  inflectionsOf(text: string): Iterable<number> {
    const stem = this.stems.findText(text);
    return stem === absent ? [] : this.termsByStem.view(stem);
  }

  /** Must precede `add` for the terms of the document. */
  setLanguage(doc: number, language: Language): void {
    this.languages = this.meter.grow(this.languages, doc + 1);
    this.languages[doc] = languages.indexOf(language);
  }

  add(doc: number, term: number): void {
    const { uses } = this;
    const language = this.languages[doc];
    const at = this.findUse(term, language);
    if (at !== absent) {
      uses.page(term)[at + 1]++;
      return;
    }
    const word = this.terms.strings.text(term);
    const text = stemOf(word, languages[language]);
    const stem = text === word ? absent : this.stems.addText(text);
    if (stem !== absent) this.termsByStem.push(stem, term);
    uses.set(term, [...uses.view(term), language, 1, stem]);
  }

  remove(doc: number, term: number): void {
    const { uses, termsByStem } = this;
    const at = this.findUse(term, this.languages[doc]);
    assert(at !== absent, "a term is not counted for the language of its document");
    if (--uses.page(term)[at + 1] > 0) return;
    const stem = uses.page(term)[at + 2];
    removeAt(uses, term, at - uses.start(term), 3);
    if (stem === absent) return;
    removeAt(termsByStem, stem, termsByStem.view(stem).indexOf(term), 1);
    if (termsByStem.length(stem) === 0) this.stems.delete(stem);
  }

  /** @returns the position of the language's triple in the term's page, or `absent`. */
  private findUse(term: number, language: number): number {
    const { uses } = this;
    for (let at = 0; at < uses.length(term); at += 3)
      if (uses.page(term)[uses.start(term) + at] === language) return uses.start(term) + at;
    return absent;
  }
}

/** Moves the last `count` elements of a list over those at a position. */
function removeAt(lists: IntLists, list: number, at: number, count: number): void {
  lists.view(list).copyWithin(at, -count);
  lists.resize(list, lists.length(list) - count);
}
