/**
 * Splits the TEXT and TAG fields of one document into terms. A long value, or one outside ASCII,
 * can take seconds. That work is therefore done in slices after the document has been read, and is
 * bounded by the size of the text instead of by the document's allowance.
 * @module
 */
import { Budget } from "../../keyspace/budget.ts";
import { type Field, hasFlag } from "../schema/schema.ts";
import { defaultLanguage, type Language, stemUnits } from "../text/languages.ts";
import { isAscii, tokenize, toLowerCase, trimSpaces, wordsIn } from "../text/tokenizer.ts";
import type { Room } from "./room.ts";

/** The cost of adding a new term to an index and removing it again, with its stem. */
export const distinctTermUnits = 600;
const uncountedTermsMax = 50;
/** The cost of tokenizing and indexing one byte of text at once, and one word in a slice. */
const byteUnits = 12;
const wordUnits = 60;
/** The values of a document that are split at once. */
const immediateBytesMax = 64 * 1024;
const stepUnits = 100_000;

type Terms = (string | null)[];

/** See `AnalyzedField`. */
interface FieldWords {
  readonly terms: Terms;
  readonly compounds: string[];
  readonly language: Language;
  readonly original: string | undefined;
}

/** The term under which a tag is indexed and searched. */
export function tagTerm(field: Field, tag: string): string {
  return hasFlag(field, "CASESENSITIVE") ? tag : toLowerCase(tag);
}

function* tagsIn(field: Field, text: string): Generator<{ term: string; kind: "whole" }> {
  const { separator } = field;
  for (let start = 0; start <= text.length;) {
    const found = separator ? text.indexOf(separator, start) : -1;
    const end = found < 0 ? text.length : found;
    const tag = separator ? trimSpaces(text.slice(start, end)) : text;
    if (tag !== "" || hasFlag(field, "INDEXEMPTY"))
      yield { term: tagTerm(field, tag), kind: "whole" };
    start = end + 1;
  }
}

/** Counts the work of the current step. */
const step = new Budget();

export class WordSplitter {
  /** The size of the values that `rest` has to split. */
  deferredBytes = 0;
  private immediateBytes = 0;
  private readonly stopWords: ReadonlySet<string>;
  private readonly language: Language;
  private readonly allowance: Budget;
  /** Counts the different terms of the deferred fields. */
  private readonly room: Room;
  private readonly deferred: [field: Field, texts: readonly string[], words: FieldWords][] = [];

  constructor(stopWords: ReadonlySet<string>, language: Language, allowance: Budget, room: Room) {
    this.stopWords = stopWords;
    this.language = language;
    this.allowance = allowance;
    this.room = room;
  }

  /** The result is complete only when `rest` has ended. @throws OverBudget */
  add(field: Field, texts: readonly string[]): FieldWords {
    const { stopWords, language, allowance } = this;
    const words: FieldWords = { terms: [], compounds: [], language, original: texts[0] };
    const { terms } = words;
    const bytes = texts.reduce((sum, { length }) => sum + length, 0);
    const isTag = field.type === "TAG";
    if (this.immediateBytes + bytes > immediateBytesMax || !(isTag || texts.every(isAscii))) {
      this.deferredBytes += bytes;
      this.deferred.push([field, texts, words]);
      return words;
    }
    this.immediateBytes += bytes;
    allowance.pay(bytes * byteUnits);
    for (const [n, text] of texts.entries()) {
      beginValue(terms, field, text, n);
      if (isTag) for (const { term } of tagsIn(field, text)) terms.push(term);
      else for (const term of tokenize(text, stopWords, allowance)) terms.push(term);
    }
    // Most terms of a short text are already known, so they are cheaper, and not worth counting.
    if (terms.length > uncountedTermsMax) allowance.pay(new Set(terms).size * distinctTermUnits);
    if (this.hasCostlyStems(field))
      for (const term of new Set(terms)) allowance.pay(stemUnits(term ?? "", language));
    return words;
  }

  get isUnfinished(): boolean {
    return this.deferred.length > 0;
  }

  /** Completes the fields. Yields the units of work of each step. */
  *rest(): Generator<number> {
    for (const [field, texts, words] of this.deferred) yield* this.split(field, texts, words);
  }

  private *split(field: Field, texts: readonly string[], words: FieldWords): Generator<number> {
    const isTag = field.type === "TAG";
    const termsMax = this.room.forField;
    // A repeated word shares its string, so that the memory depends on the different ones.
    const known = new Map<string, string>();
    let isCut = false;
    step.reset();
    for (const [n, text] of texts.entries()) {
      beginValue(words.terms, field, text, n);
      for (const { term, kind } of isTag ? tagsIn(field, text) : wordsIn(text, step)) {
        step.charge(wordUnits);
        if (step.used >= stepUnits) {
          yield step.used;
          step.reset();
        }
        if (!isTag && this.stopWords.has(term)) continue;
        isCut = known.size === termsMax && !known.has(term);
        if (isCut) break;
        (kind === "compound" ? words.compounds : words.terms).push(known.getOrInsert(term, term));
      }
      if (isCut) break;
    }
    this.room.took(known.size, isCut);
    yield step.used;
  }

  private hasCostlyStems(field: Field): boolean {
    return this.language !== defaultLanguage && field.type === "TEXT" && !hasFlag(field, "NOSTEM");
  }
}

/** Adds the terms that precede the words of a TEXT field's value number `n`. */
function beginValue(terms: Terms, field: Field, text: string, n: number): void {
  if (field.type !== "TEXT") return;
  if (n > 0) terms.push(null);
  if (text === "" && hasFlag(field, "INDEXEMPTY")) terms.push("");
}
