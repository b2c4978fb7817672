/**
 * Splits text into terms, in the same way for documents and for queries. All strings in the search
 * code hold one byte per character, so UTF-8 text appears in its encoded form, and binary values
 * survive unchanged.
 * @module
 */
import { isUtf8 } from "node:buffer";
import { stem } from "porter2";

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
const englishWord = /^[a-z]{3,64}$/;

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

/** Removes the backslash before each escaped character. */
export function removeEscapes(text: string): string {
  return text.includes("\\") ? text.replace(/\\([\s\S])/g, "$1") : text;
}

/** Returns the words of a text in order, in lower case, and without the stop words. */
export function tokenize(text: string, stopWords: ReadonlySet<string>): string[] {
  const terms: string[] = [];
  for (const word of text.match(words) ?? []) {
    const term = toLowerCase(removeEscapes(word));
    if (!stopWords.has(term)) terms.push(term);
  }
  return terms;
}

/** The English (Porter2) stem of a term. Other terms, such as identifiers, are their own stem. */
export function stemOf(term: string): string {
  return englishWord.test(term) ? stem(term) : term;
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
