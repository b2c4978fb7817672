/**
 * Splits text into terms, in the same way for documents and for queries. All strings in the search
 * code hold one byte per character, so UTF-8 text appears in its encoded form, and binary values
 * survive unchanged.
 * @module
 */
import { isUtf8 } from "node:buffer";
import type { Budget } from "../../keyspace/budget.ts";
import { type Span, splitToken } from "./segmentation.ts";

/** Words that are not indexed unless FT.CREATE has STOPWORDS. Redis uses the same list. */
export const defaultStopWords: readonly string[] = `a an and are as at be but by for if in into is
  it no not of on or such that the their then there these they this to was will with`.split(/\s+/);

/**
 * A word consists of letters, digits, underscores, non-ASCII bytes, and any character after a
 * backslash.
 */
export const wordPattern = /(?:[\w\x80-\xff]+|\\[\s\S])+/;

const words = new RegExp(wordPattern, "g");
const nonAscii = /[\x80-\xff]/;
/** Normalization takes quadratic time for a long sequence of combining marks. */
const normalizedLengthMax = 256;
/** The cost of decoding and folding a token that is not ASCII, without its bytes. */
const nonAsciiTokenUnits = 250;

export const isAscii = (text: string): boolean => !nonAscii.test(text);

/**
 * Applies a Unicode conversion to UTF-8 text. Text that is not valid UTF-8 keeps its other bytes.
 * Hazard: each version of Node.js has its own Unicode tables, so the result must never become part
 * of the replicated state.
 */
function convertCase(text: string, convert: (text: string) => string): string {
  if (!nonAscii.test(text)) return convert(text);
  const bytes = Buffer.from(text, "latin1");
  if (!isUtf8(bytes)) return text.replace(/[a-z]+/gi, convert);
  return Buffer.from(convert(bytes.toString())).toString("latin1");
}

const lower = (text: string): string => text.toLowerCase();
const upper = (text: string): string => text.toUpperCase();

/** The cost of converting the case of one byte, in the worst case. */
export const caseByteUnits = 4;

export const toLowerCase = (text: string): string => convertCase(text, lower);
export const toUpperCase = (text: string): string => convertCase(text, upper);

/**
 * Full case folding (Unicode, section 3.13), which JavaScript lacks. The detour through upper case
 * unifies forms such as "ß" and "ss". The dotless "ı" is a letter of its own, and "İ" becomes "i".
 */
function fold(text: string): string {
  const folded = lower(lower(text).replace(/[^ı]+/g, upper))
    .replaceAll("ς", "σ")
    .replaceAll("i\u0307", "i");
  return folded.length > normalizedLengthMax ? folded : folded.normalize();
}

/** The form in which words are compared, without case and with composed accents. */
export function foldCase(text: string): string {
  return nonAscii.test(text) ? convertCase(text, fold) : lower(text);
}

/** Removes the backslash before each escaped character. */
export function removeEscapes(text: string): string {
  return text.includes("\\") ? text.replace(/\\([\s\S])/g, "$1") : text;
}

/** A folded term, with the range of bytes that it comes from. */
interface Word extends Span {
  readonly term: string;
  /** A compound is a token that only `splitToken` divides into parts. It is one term in Redis. */
  readonly kind: "whole" | "part" | "compound";
}

/**
 * Yields the words of a text in order, including the stop words. A compound follows its parts.
 * @throws OverBudget. The caller pays for the bytes of the text.
 */
export function* wordsIn(text: string, budget: Budget): Generator<Word> {
  for (const { 0: token, index } of text.matchAll(words)) {
    let isWhole = isAscii(token);
    if (!isWhole) budget.pay(nonAsciiTokenUnits);
    for (const { start, end } of isWhole ? [] : splitToken(token, budget)) {
      isWhole = end - start === token.length;
      if (isWhole) break;
      budget.pay(nonAsciiTokenUnits);
      // A backslash at the end has escaped the first character after the word.
      const term = foldCase(token.slice(start, end).replace(/\\([\s\S]?)/g, "$1"));
      if (term !== "") yield { term, kind: "part", start: index + start, end: index + end };
    }
    const term = foldCase(removeEscapes(token));
    yield { term, kind: isWhole ? "whole" : "compound", start: index, end: index + token.length };
  }
}

/** Returns the folded words of a text, without stop words and compounds. @throws OverBudget */
export function tokenize(text: string, stopWords: ReadonlySet<string>, budget: Budget): string[] {
  const terms: string[] = [];
  const add = (term: string): void => {
    if (!stopWords.has(term)) terms.push(term);
  };
  if (isAscii(text)) for (const token of lower(text).match(words) ?? []) add(removeEscapes(token));
  else for (const { term, kind } of wordsIn(text, budget)) if (kind !== "compound") add(term);
  return terms;
}

/** Returns the folded words in a token without escapes, or null if it is not a compound. */
export function wordsOfCompound(token: string, budget: Budget): string[] | null {
  if (isAscii(token)) return null;
  const parts = Array.from(splitToken(token, budget), ({ start, end }) => token.slice(start, end));
  budget.pay((1 + parts.length) * nonAsciiTokenUnits);
  return parts[0] === token ? null : parts.map(foldCase);
}

const isSpace = (code: number): boolean => code === 0x20 || (code >= 0x09 && code <= 0x0d);

/** Removes ASCII white space. `String.trim` would also remove the byte 0xa0 of a UTF-8 sequence. */
export function trimSpaces(text: string): string {
  let start = 0;
  let end = text.length;
  while (start < end && isSpace(text.charCodeAt(start))) start++;
  while (end > start && isSpace(text.charCodeAt(end - 1))) end--;
  return text.slice(start, end);
}
