/**
 * Patterns that stand for many terms: wildcards, which include prefixes and suffixes, and fuzzy
 * matches. A query expands a pattern by testing it against each term of a field.
 * @module
 */
import type { Budget } from "../../keyspace/budget.ts";
import { removeEscapes } from "./tokenizer.ts";

export interface TermPattern {
  /** The pattern as FT.EXPLAIN shows it. */
  readonly text: string;
  /** Tests the term `buffer[start, end)`. @throws OverBudget */
  matches(buffer: Buffer, start: number, end: number, budget: Budget): boolean;
}

/** Symbols in a compiled wildcard pattern. All other elements are bytes. */
const anySequence = -1;
const anyCharacter = -2;
const endOfPattern = -3;

/** Number of steps after which a long comparison charges the budget. */
const stepsPerCharge = 4096;

const isContinuation = (byte: number): boolean => (byte & 0xc0) === 0x80;
/** The length of a UTF-8 sequence is the number of leading ones in its first byte. */
const characterBytes = (first: number): number => Math.max(1, Math.clz32(~(first << 24)));

export class WildcardPattern implements TermPattern {
  readonly text: string;
  private readonly symbols: number[] = [];

  /** @param text - `*` matches any sequence and `?` one character, unless they are escaped. */
  constructor(text: string) {
    this.text = text;
    for (const [part] of text.matchAll(/\*+|\\?[\s\S]/g)) {
      if (part[0] === "*") this.symbols.push(anySequence);
      else this.symbols.push(part === "?" ? anyCharacter : removeEscapes(part).charCodeAt(0));
    }
  }

  /** After a mismatch, only the last `*` has to absorb another byte, so no recursion is needed. */
  matches(buffer: Buffer, start: number, end: number, budget: Budget): boolean {
    const { symbols } = this;
    let next = 0;
    let at = start;
    let retryNext = -1;
    let retryAt = 0;
    let steps = 0;
    while (at < end && retryNext !== symbols.length) {
      if (++steps % stepsPerCharge === 0) budget.pay(stepsPerCharge);
      const symbol = next < symbols.length ? symbols[next++] : endOfPattern;
      if (symbol === anySequence) {
        retryNext = next;
        retryAt = at;
      } else if (symbol === buffer[at]) at++;
      else if (symbol === anyCharacter && !isContinuation(buffer[at]))
        at = Math.min(end, at + characterBytes(buffer[at]));
      else if (retryNext < 0) return false;
      else {
        next = retryNext;
        at = ++retryAt;
      }
    }
    budget.pay(steps % stepsPerCharge);
    return next + (symbols[next] === anySequence ? 1 : 0) === symbols.length;
  }
}

/** Escapes the characters that have a meaning in a wildcard pattern. */
export const escapeWildcards = (text: string): string => text.replace(/[*?\\]/g, "\\$&");

/** Longer words match only themselves, because the comparison takes quadratic time. */
const fuzzyBytesMax = 256;

/** One row of the table of distances. All patterns share it. */
const row = new Int32Array(fuzzyBytesMax + 1);

/** Decodes UTF-8. ASCII needs no string, which would cost more than the comparison. */
function codePointsOf(buffer: Buffer, start: number, end: number): number[] {
  const codes: number[] = [];
  let at = start;
  while (at < end && buffer[at] < 0x80) codes.push(buffer[at++]);
  if (at < end)
    for (const character of buffer.toString("utf8", at, end))
      codes.push(character.codePointAt(0) as number);
  return codes;
}

/** Matches the terms within a Levenshtein distance of a word, counted in characters. */
export class FuzzyPattern implements TermPattern {
  readonly text: string;
  private readonly bytes: Buffer;
  private readonly characters: readonly number[];
  private readonly distanceMax: number;

  constructor(word: string, distanceMax: number) {
    const marks = "%".repeat(distanceMax);
    this.text = marks + word + marks;
    this.bytes = Buffer.from(word, "latin1");
    this.characters = codePointsOf(this.bytes, 0, Math.min(this.bytes.length, fuzzyBytesMax));
    this.distanceMax = distanceMax;
  }

  matches(buffer: Buffer, start: number, end: number, budget: Budget): boolean {
    const { bytes, characters, distanceMax } = this;
    if (Math.abs(end - start - bytes.length) > 4 * distanceMax) return false;
    budget.pay(20 + end - start);
    if (bytes.length > fuzzyBytesMax) return bytes.compare(buffer, start, end) === 0;
    // Wagner-Fischer, with one row of the table at a time.
    const width = characters.length + 1;
    for (let n = 0; n < width; n++) row[n] = n;
    for (const character of codePointsOf(buffer, start, end)) {
      budget.pay(10 + 2 * width);
      let diagonal = row[0]++;
      let smallest = row[0];
      for (let n = 1; n < width; n++) {
        const substituted = diagonal + (characters[n - 1] === character ? 0 : 1);
        diagonal = row[n];
        row[n] = Math.min(substituted, row[n] + 1, row[n - 1] + 1);
        smallest = Math.min(smallest, row[n]);
      }
      if (smallest > distanceMax) return false;
    }
    return row[characters.length] <= distanceMax;
  }
}
