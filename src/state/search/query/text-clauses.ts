/**
 * Parses the clauses that search for terms. In TEXT fields these are `word`, `"a phrase"`, `pre*`,
 * `*suf`, `*in*`, `w'wi?d*'`, `%fuzzy%` and `$parameter`. In a TAG field, they are the alternatives
 * of `{a | b}`.
 * @module
 */

import { price } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { tagTerm } from "../documents/words.ts";
import { type Field, hasFlag } from "../schema/schema.ts";
import type { Language } from "../text/languages.ts";
import { unescapePunctuation } from "../text/scanner.ts";
import {
  escapeWildcards,
  FuzzyPattern,
  type TermPattern,
  WildcardPattern,
} from "../text/term-patterns.ts";
import { foldCase, removeEscapes, tokenize, wordsOfCompound } from "../text/tokenizer.ts";
import { type QueryScanner, wordToken } from "./query-scanner.ts";
import { combine, type Proximity, type QueryNode, type TermsNode } from "./syntax-tree.ts";

type Term = string | TermPattern;

const noStopWords: ReadonlySet<string> = new Set();
const adjacent: Proximity = { slop: 0, isOrdered: true };
/** The cost of compiling one byte of a pattern. */
const patternByteUnits = 30;
/** The memory of one byte of a compiled pattern, and of a phrase. */
const patternByteBytes = 16;
const phraseByteBytes = 80;
/** One word of an unquoted tag. */
const tagToken = /(?:[^\0- |{}\\]+|\\[\s\S])+/y;

function termsNode(
  fields: readonly Field[],
  term: Term,
  language: Language | null = null,
): TermsNode {
  return { kind: "terms", fields, terms: [term], language };
}

function wildcard(scanner: QueryScanner, pattern: string): WildcardPattern {
  scanner.budget.pay(pattern.length * patternByteUnits);
  scanner.countClause(pattern.length * patternByteBytes);
  return new WildcardPattern(pattern);
}

/** Consumes `w'…'`. @returns the pattern, or null if none comes next. */
function quotedPattern(scanner: QueryScanner): string | null {
  const { at } = scanner;
  if (scanner.isDialect1 || scanner.match(/w(?=['"])/y) === null) return null;
  const pattern = scanner.quoted();
  if (pattern === null) throw scanner.error("Syntax error: unclosed quote", at);
  const isParameter = /^\$\w+$/.test(pattern);
  return (isParameter ? scanner.options.parameters.get(pattern.slice(1)) : undefined) ?? pattern;
}

function requireEmptyIndexed({ budget }: QueryScanner, fields: readonly Field[]): void {
  budget.pay(fields.length * price.comparison);
  if (!fields.some((field) => hasFlag(field, "INDEXEMPTY")))
    throw new CommandError("Use `INDEXEMPTY` in field creation to index and query empty strings");
}

function stopWordsOf({ options, schema }: QueryScanner): ReadonlySet<string> {
  return options.keepsStopWords ? noStopWords : schema.stopWords;
}

/** The words of a phrase must be adjacent, and are not stemmed. */
function phrase(scanner: QueryScanner, fields: readonly Field[], text: string): QueryNode | null {
  if (text === "") {
    requireEmptyIndexed(scanner, fields);
    return termsNode(fields, "");
  }
  scanner.countClause(text.length * phraseByteBytes);
  const words = tokenize(text, stopWordsOf(scanner), scanner.budget);
  return allOf(
    words.map((word) => termsNode(fields, word)),
    adjacent,
  );
}

function allOf(children: readonly QueryNode[], proximity: Proximity | null): QueryNode | null {
  return children.length <= 1 ? (children[0] ?? null) : { kind: "and", children, proximity };
}

/** The words of a compound must be adjacent, except in Chinese, where Redis only requires all. */
function plainWord(scanner: QueryScanner, fields: readonly Field[], text: string) {
  const { language, isVerbatim } = scanner.options;
  const parts = wordsOfCompound(text, scanner.budget);
  if (parts !== null) scanner.countClause(text.length * phraseByteBytes);
  const children = (parts ?? [foldCase(text)])
    .filter((word) => !stopWordsOf(scanner).has(word))
    .map((word) => termsNode(fields, word, isVerbatim ? null : language));
  return allOf(children, language === "chinese" ? null : adjacent);
}

function fuzzy(scanner: QueryScanner, fields: readonly Field[], marks: string): QueryNode {
  const word = foldCase(scanner.word());
  scanner.expect(marks);
  scanner.countClause(word.length * patternByteBytes);
  return termsNode(fields, new FuzzyPattern(word, marks.length));
}

/**
 * Parses a number with a minus sign or a decimal point, which is a single word even without
 * escapes. A document needs them, so `3.14` also matches the phrase "3 14".
 * @returns null if none comes next.
 */
export function parseNumeral(scanner: QueryScanner, fields: readonly Field[]): QueryNode | null {
  const text = scanner.match(/(?:-\d+(?:\.\d+)?|\d+\.\d+)(?![\w\x80-\xff\\*.])/y);
  if (text === null) return null;
  const parts = text.startsWith("-") ? null : phrase(scanner, fields, text);
  return combine("or", [termsNode(fields, text), parts]);
}

/**
 * Parses one clause for the given TEXT fields.
 * @returns null if it has only stop words.
 */
export function parseText(scanner: QueryScanner, fields: readonly Field[]): QueryNode | null {
  scanner.countClause();
  const number = parseNumeral(scanner, fields);
  if (number !== null) return number;
  const marks = scanner.match(/%{1,3}/y);
  if (marks !== null) return fuzzy(scanner, fields, marks);
  const pattern = quotedPattern(scanner);
  if (pattern !== null) return termsNode(fields, wildcard(scanner, foldCase(pattern)));
  const before = scanner.take("*") ? "*" : "";
  const quoted = scanner.quoted();
  const literal = quoted ?? scanner.match(wordToken);
  const text = literal === null ? scanner.term() : removeEscapes(literal);
  if (text === null) throw scanner.error();
  const after = scanner.takeAdjacent("*") ? "*" : "";
  const word = foldCase(text);
  if (before + after !== "")
    return termsNode(fields, wildcard(scanner, before + escapeWildcards(word) + after));
  if (quoted !== null || word === "") return phrase(scanner, fields, quoted ?? "");
  if (stopWordsOf(scanner).has(word)) return null;
  return plainWord(scanner, fields, text);
}

/** Parses one alternative of a tag list, before its case is folded. */
function parseTag(scanner: QueryScanner): { text: string; isPattern: boolean } {
  scanner.countClause();
  const pattern = quotedPattern(scanner);
  if (pattern !== null) return { text: pattern, isPattern: true };
  const { at } = scanner;
  const before = scanner.take("*") ? "*" : "";
  const quoted = scanner.quoted();
  if (quoted !== null) scanner.preferDialect2();
  const isParameter = !scanner.isDialect1 || scanner.options.parameters.size > 0;
  const text = quoted === null ? isParameter && scanner.term() : unescapePunctuation(quoted);
  if (typeof text === "string") {
    const after = scanner.takeAdjacent("*") ? "*" : "";
    if (before + after !== "")
      return { text: before + escapeWildcards(text) + after, isPattern: true };
    if (quoted !== null || "|}".includes(scanner.peek())) return { text, isPattern: false };
  }
  scanner.at = at;
  return parseTagWords(scanner);
}

/** Parses an unquoted tag, whose words and parameters are joined by single spaces. */
function parseTagWords(scanner: QueryScanner): { text: string; isPattern: boolean } {
  const words: string[] = [];
  do {
    if (words.length > 0) scanner.countClause();
    const value = scanner.options.parameters.size > 0 ? scanner.term() : null;
    if (value !== null) scanner.budget.pay(value.length * patternByteUnits);
    const word = value === null ? scanner.match(tagToken) : escapeWildcards(value);
    if (word === null) throw scanner.error();
    words.push(word);
  } while (!"|}".includes(scanner.peek()));
  const plain = words.join(" ");
  const isPattern = plain.replace(/\\[\s\S]/g, "").includes("*");
  return { text: isPattern ? plain : removeEscapes(plain), isPattern };
}

/** In lower case, "Σ" is "ς" at the end of a word and "σ" elsewhere. A wildcard hides which. */
function withBothSigmas(pattern: string): string[] {
  const inner = pattern.replace(/\xcf\x82(?=[*?])/g, "\xcf\x83");
  const final = inner.replace(/(?<=[*?])\xcf\x83(?![\x80-\xff])/g, "\xcf\x82");
  return [...new Set([pattern, inner, final])];
}

/** Parses a tag list after its `{`. @param field - Null if it is unknown. */
export function parseTags(scanner: QueryScanner, field: Field | null): QueryNode {
  const tags = [parseTag(scanner)];
  while (scanner.take("|")) tags.push(parseTag(scanner));
  scanner.expect("}");
  if (field === null) return { kind: "none" };
  const terms = tags.flatMap(({ text, isPattern }): Term[] => {
    if (text === "") requireEmptyIndexed(scanner, [field]);
    const term = tagTerm(field, text);
    if (!isPattern) return [term];
    const patterns = hasFlag(field, "CASESENSITIVE") ? [term] : withBothSigmas(term);
    return patterns.map((pattern) => wildcard(scanner, pattern));
  });
  return { kind: "terms", fields: [field], terms, language: null };
}
