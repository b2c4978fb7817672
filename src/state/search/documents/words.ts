/**
 * Splits the TEXT fields of one document into words. Outside ASCII, a large document can take more
 * than a second. That work is therefore done in slices after the document has been read, and is
 * bounded by the size of the text instead of by the document's allowance.
 * @module
 */
import { Budget } from "../../keyspace/budget.ts";
import { type Field, hasFlag } from "../schema/schema.ts";
import { defaultLanguage, type Language, stemUnits } from "../text/languages.ts";
import { isAscii, tokenize, wordsIn } from "../text/tokenizer.ts";

/** The cost of adding a new term to an index and removing it again, with its stem. */
const distinctTermUnits = 600;
const uncountedTermsMax = 50;
/** The cost of collecting one word in a slice. */
const wordUnits = 40;

type Terms = (string | null)[];

/** See `AnalyzedField`. */
interface FieldWords {
  readonly terms: Terms;
  readonly compounds: string[];
  readonly language: Language;
  readonly original: string | undefined;
}

/** Most terms of a short text are already known, so they are cheaper, and not worth counting. */
export function unitsOfTerms(terms: Terms): number {
  return terms.length > uncountedTermsMax ? new Set(terms).size * distinctTermUnits : 0;
}

/** Counts the work of the current slice. */
const slice = new Budget();

export class WordSplitter {
  private readonly stopWords: ReadonlySet<string>;
  private readonly language: Language;
  private readonly allowance: Budget;
  /** Each step of these adds one word to a field. */
  private readonly unfinished: Iterator<void>[] = [];
  /** The cost of indexing the parts of compounds, which is reported with the last slice. */
  private partUnits = 0;
  /** The work of the latest call of `advance`, apart from what the allowance has paid. */
  sliceUnits = 0;

  constructor(stopWords: ReadonlySet<string>, language: Language, allowance: Budget) {
    this.stopWords = stopWords;
    this.language = language;
    this.allowance = allowance;
  }

  /** The result is complete only after `advance` has returned true. @throws OverBudget */
  add(field: Field, texts: readonly string[]): FieldWords {
    const { stopWords, language, allowance } = this;
    const words: FieldWords = { terms: [], compounds: [], language, original: texts[0] };
    if (!texts.every(isAscii)) {
      this.unfinished.push(this.split(field, texts, words));
      return words;
    }
    for (const [n, text] of texts.entries()) {
      beginValue(words.terms, field, text, n);
      for (const term of tokenize(text, stopWords, allowance)) words.terms.push(term);
    }
    allowance.pay(unitsOfTerms(words.terms));
    this.payForStems(field, words);
    return words;
  }

  /** Works for one slice. @returns true if all fields are complete. @throws OverBudget */
  advance(unitsMax: number): boolean {
    const { unfinished } = this;
    slice.reset();
    while (unfinished.length > 0) {
      if (slice.used >= unitsMax) return false;
      if (unfinished[0].next().done) unfinished.shift();
      this.sliceUnits = slice.used;
    }
    this.sliceUnits += this.partUnits;
    return true;
  }

  private *split(field: Field, texts: readonly string[], words: FieldWords): Generator<void> {
    const tokens: string[] = [];
    const parts = new Set<string>();
    for (const [n, text] of texts.entries()) {
      beginValue(words.terms, field, text, n);
      for (const { term, kind } of wordsIn(text, slice)) {
        slice.charge(wordUnits);
        yield;
        if (this.stopWords.has(term)) continue;
        (kind === "compound" ? words.compounds : words.terms).push(term);
        if (kind === "part") parts.add(term);
        else tokens.push(term);
      }
    }
    this.allowance.pay(unitsOfTerms(tokens));
    this.partUnits += parts.size * distinctTermUnits;
    this.payForStems(field, words);
  }

  private payForStems(field: Field, { terms, compounds, language }: FieldWords): void {
    if (language === defaultLanguage || hasFlag(field, "NOSTEM")) return;
    for (const term of new Set([...terms, ...compounds]))
      this.allowance.pay(stemUnits(term ?? "", language));
  }
}

/** Adds the terms that precede the words of a field's value number `n`. */
function beginValue(terms: Terms, field: Field, text: string, n: number): void {
  if (n > 0) terms.push(null);
  if (text === "" && hasFlag(field, "INDEXEMPTY")) terms.push("");
}
